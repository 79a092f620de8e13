#Resharding in clusters of real processes.
terrane_cluster_test(resharding_test)
