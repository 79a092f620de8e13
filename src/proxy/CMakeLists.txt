terrane_library(proxy DEPS document query routing access proto_services)
