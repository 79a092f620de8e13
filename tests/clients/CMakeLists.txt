# The programs of docs/guide/clients.md, run as they stand there.
add_test(NAME clients.PythonAndJavaScript
         COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/run_clients.py ${CMAKE_SOURCE_DIR} $<TARGET_FILE:terrane>)
