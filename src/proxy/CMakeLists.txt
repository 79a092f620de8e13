terrane_library(proxy DEPS document pipeline routing health access proto_services)
