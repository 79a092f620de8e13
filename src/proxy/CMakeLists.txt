terrane_library(proxy DEPS document pipeline routing health access
                HOT . global pipeline read route transaction write)
