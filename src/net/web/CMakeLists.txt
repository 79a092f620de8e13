terrane_library(web DEPS rpc ${HTTP_PARSER_LIBRARY})
