terrane_library(planner DEPS document storage)
terrane_hot(planner)
