terrane_library(metadata DEPS access health replication document pipeline routing migration balancer node_planner)
terrane_share_unit(. server)
terrane_share_unit(catalog reshard state)
terrane_share_unit(health nodes placement)
