terrane_library(planner DEPS document storage HOT)
terrane_inline_more(planner)
