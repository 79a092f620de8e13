# Change streams in clusters of real processes.
terrane_cluster_test(changes_test)
