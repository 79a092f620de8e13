terrane_library(backup DEPS archive client routing)
