# terrane import --from, with a second Terrane as the source.
foreach(group Copying Resuming BadInput)
  add_test(NAME import_from.${group}
           COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/import_from_test.py $<TARGET_FILE:terrane> ${group})
endforeach()
