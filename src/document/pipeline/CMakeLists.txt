terrane_library(pipeline DEPS document HOT ALL)
terrane_inline_more(pipeline)
