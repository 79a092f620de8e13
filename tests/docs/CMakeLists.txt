# The manual and the README: examples, links, first steps.
terrane_test(docs_test DEPS document)
set(programs $<TARGET_FILE_DIR:terrane>)
function(docs_script name script)
  add_test(NAME docs.${name} COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${CMAKE_SOURCE_DIR} ${ARGN})
endfunction()
docs_script(PagesAreInOrder check_pages.py ${programs}/terrane-meta ${programs}/terrane-shard ${programs}/terrane-proxy
            ${programs}/terrane-node)
docs_script(FirstStepsWork paste.py ${programs} README.md)
docs_script(TutorialWorks paste.py ${programs} docs/guide/tutorial.md)
docs_script(ReplicaSetsWork paste.py ${programs} docs/operations/replicas.md)
docs_script(TransactionsWork paste.py ${programs} docs/guide/transactions.md)
docs_script(InstallationWorks installation.py ${programs})
terrane_quick(docs.PagesAreInOrder docs.TutorialWorks docs.TransactionsWork)
