terrane_library(pipeline DEPS document)
terrane_hot(pipeline)
