# Spin explores the models of a move, and must find each planted mistake (check_model.sh).
function(model_test name)
  add_test(NAME model.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_model.sh ${ARGN})
  set_tests_properties(model.${name} PROPERTIES TIMEOUT 600)
endfunction()

model_test(MoveIsSafe move safe NTIMEOUT=0)
model_test(MoveEnds move ends)
foreach(mistake TIMER EARLY UNKNOWN ABSENCE NOAPPLYCHECK NOTERM NOATTEMPT NOCASATT READFENCE_VOLATILE TOKENPROOF TOKENBACK FTOKEN)
  model_test(MoveFinds_${mistake} move unsafe NTIMEOUT=0 M_${mistake})
endforeach()
model_test(MoveFinds_NODEAD_NOASK move endless M_NODEAD M_NOASK)

model_test(WayBackIsSafe way_back safe)
model_test(WayBackEnds way_back ends)
model_test(RecordTakesTheListedSteps way_back steps)
foreach(mistake STANDBY_SERVES LATE_RELEASE LATE_OWN TIMER CLEANS REHEARSAL_STAYS NO_READ_FENCE EARLY)
  model_test(WayBackFinds_${mistake} way_back unsafe M_${mistake})
endforeach()
