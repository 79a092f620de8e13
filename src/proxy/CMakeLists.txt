terrane_library(proxy DEPS document query routing health access proto_services)
