terrane_library(proxy DEPS document pipeline routing health access
                HOT_FOLDERS . global pipeline read route transaction write)
