terrane_library(mongo DEPS proxy)
