terrane_library(planner DEPS document storage HOT ALL)
terrane_inline_more(planner)
