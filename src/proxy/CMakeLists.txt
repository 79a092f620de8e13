terrane_library(proxy DEPS document pipeline routing health access
                HOT_FOLDERS . global pipeline read route transaction write)
terrane_share_unit(. read route)
terrane_share_unit(global write)
terrane_share_unit(pipeline transaction)
terrane_share_unit(adapters changes server)
