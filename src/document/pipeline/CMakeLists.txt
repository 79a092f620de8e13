terrane_library(pipeline DEPS document HOT)
terrane_inline_more(pipeline)
