terrane_library(workload DEPS document proto HOT)
