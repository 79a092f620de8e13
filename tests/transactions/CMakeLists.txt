# Transactions over several shards, in clusters of real processes.
terrane_cluster_test(transactions_test SERIAL BankTest)
