#!/usr/bin/python3
"""Runs one test of what operators need, with real processes.

usage: run_production.py TERRANE PACKAGES TEST [KEEP]

PACKAGES is the directory that tests/drivers/install.sh has filled. The test works in the new directory KEEP, which stays, for
instance to look at the screenshots of the console. TEST_DOCUMENTS in the environment sets the size of the backup.
"""
import contextlib
import faulthandler
import os
import signal
import sys
import tempfile
import traceback
from collections.abc import Callable
from pathlib import Path

import alarms
import archives
import audit_lines
import backups
import batches
import blocked_queries
import bulk_writes
import causal_order
import certificates
import client_times
import clocks
import closed_database
import collated_restores
import compatibility
import console
import containers
import database_users
import dates
import disaster_soak
import downgrade
import driver_details
import dumps
import encrypted_backups
import ended_records
import expression_errors
import failover_transactions
import faults_table
import folds
import followed_patches
import foreign_certificates
import founding
import fsync_locks
import global_indexes
import health_reports
import hidden_values
import host_names
import hot_documents
import imported_files
import index_plans
import installations
import jobs
import keyless
import keyless_writes
import large_documents
import large_results
import large_transactions
import library_upgrades
import links
import long_pipelines
import long_snapshots
import long_sorts
import lost_metadata
import lost_shards
import mongo_monitoring
import monitoring
import new_volumes
import node_changes
import node_fixture
import odd_documents
import old_clients
import open_commits
import ordered_changes
import ordered_inserts
import outages
import outside_servers
import partial_restores
import patterns
import pipeline_limits
import placement
import queries
import quiet_reshardings
import reads
import recovery
import refusals
import regions
import release_fixture
import releases
import replica_set
import resharded_backups
import resources
import restored_moments
import rights
import rivals
import roles
import runbooks
import s3_setups
import scheduled_backups
import schema_moves
import schema_races
import schemas
import searching_writes
import serve
import server_timestamps
import shard_keys
import split_events
import spread_keys
import spread_sorts
import spread_transactions
import spreading
import stand_in
import steps
import stream_rights
import streams
import terminal_output
import text_and_geo
import time_series
import tls_switch
import transaction_locks
import transaction_views
import unequal_replicas
import unique_conversion
import unique_races
import upgraded_writes
import upkeep
import volumes
import waiting_streams
import wire_compression
import write_events
import writes
import zoned_entries
from site_of_test import Site

TESTS: dict[str, Callable[[Site], None]] = {
    "RefusesEachCommandWithoutItsRole": rights.refuses_each_command_without_its_role,
    "RolesChangeAtOnceAndSurviveARestore": roles.change_at_once_and_survive_a_restore,
    "RolesAllowWhatMongodbAllows": roles.allow_what_mongodb_allows,
    "UsersOfDatabasesStayApart": database_users.stay_apart,
    "UsersLogInWithSha1WhereAllowed": database_users.log_in_with_sha_1_where_allowed,
    "UsersSeeTheirRolesInViews": database_users.see_their_roles_in_views,
    "UsersLogInOnlyFromTheirAddresses": database_users.log_in_only_from_their_addresses,
    "UsersGetTheRoleEnableSharding": database_users.get_the_role_for_sharding,
    "UsersAreInADumpOfAll": database_users.are_in_a_dump_of_all,
    "UsersAreAudited": database_users.are_audited,
    "AuditLogRecordsChangesAndNoFlood": audit_lines.record_changes_and_no_flood,
    "ValuesStayHiddenFromDriversWithoutFind": hidden_values.stay_hidden_from_drivers,
    "ValuesStayHiddenFromCommandsWithoutFind": hidden_values.stay_hidden_from_commands,
    "StreamsKeepTheirPositionsApart": stream_rights.keep_positions_apart,
    "CommandEscapesControlsButKeepsData": terminal_output.escapes_controls_but_keeps_data,
    "UsersKeepTheirRightsInAnUpgrade": database_users.keep_their_rights_in_an_upgrade,
    "RolesComeWithADump": roles.come_with_a_dump,
    "RunbooksMakeKeysAndIdsUnique": runbooks.make_keys_and_ids_unique,
    "RunbooksChangeShardKeys": runbooks.change_shard_keys,
    "RunbooksMoveAndMergeRanges": runbooks.move_and_merge_ranges,
    "RunbooksKeepRangesInZones": runbooks.keep_ranges_in_zones,
    "RunbooksSteerTheBalancer": runbooks.steer_the_balancer,
    "RunbooksMoveDatabasesAndRemoveShards": runbooks.move_databases_and_remove_shards,
    "RunbooksMeasureKeys": runbooks.measure_keys,
    "RunbooksSeeSpreadCollectionsAsUnsharded": runbooks.see_spread_collections_as_unsharded,
    "FindsSlowQueriesAndTheirIndexes": queries.finds_slow_queries_and_their_indexes,
    "OtherLibrariesStopAReplica": unequal_replicas.other_libraries_stop_a_replica,
    "NewLibrariesKeepUniqueIndexesAndCursors": library_upgrades.keep_unique_indexes_and_cursors,
    "NewLibrariesWaitForEveryNode": library_upgrades.wait_for_every_node,
    "DamagedFounderRepairsItself": unequal_replicas.damaged_founder_repairs_itself,
    "DamagedLoneNodeKeepsItsData": unequal_replicas.damaged_lone_node_keeps_its_data,
    "FoundersOfGrownGroupsStartFromTheirPeers": unequal_replicas.founders_of_grown_groups_start_from_their_peers,
    "UpgradeNamesAnOldLeader": unequal_replicas.upgrade_names_an_old_leader,
    "LateWritesNeverRunTwice": ended_records.late_writes_never_run_twice,
    "RetryRecordsDoNotGrowWithDocuments": ended_records.records_do_not_grow_with_documents,
    "ChangeOfManyLeavesNoRecords": ended_records.change_of_many_leaves_no_records,
    "LongSortsGetPastTheirMoment": long_sorts.get_past_their_moment,
    "BatchesOutlastKills": batches.outlast_kills,
    "BatchesBeginAnewAfterAMoveByHand": batches.begin_anew_after_a_move_by_hand,
    "FoldsOutlastKills": folds.outlast_kills,
    "FoldsYieldToMovesAndRollbacks": folds.yield_to_moves_and_rollbacks,
    "FoldsKeepOpenTransactions": folds.keep_open_transactions,
    "AdvisesOnShardKeys": queries.advises_on_shard_keys,
    "LargeDocumentsFollowByPatches": followed_patches.follow_by_patches,
    "BlockedShapesAreRefusedByEveryProxy": blocked_queries.are_refused_by_every_proxy,
    "ProfilesLikeMongodb": queries.answers_the_commands_of_mongodb,
    "RestoresADroppedCollectionWhileOthersAreWritten": partial_restores.restores_a_dropped_collection,
    "PrunesAnArchiveWithoutAGap": partial_restores.prunes_without_a_gap,
    "EachWriteToAHotDocumentHasItsAnswerAndEvent": hot_documents.each_write_has_its_answer_and_event,
    "LargeDocumentsKeepEachVersionThroughMovesAndKills": large_documents.keep_each_version_through_moves_and_kills,
    "OrderedInsertsStopAtTheFirstError": ordered_inserts.stop_at_the_first_error,
    "OrderedInsertsHaveTheirEventsInOrder": ordered_inserts.have_their_events_in_order,
    "LocksStopOtherWriters": transaction_locks.stop_other_writers,
    "LocksOutlastMovesAndFailovers": transaction_locks.outlast_moves_and_failovers,
    "LocksChargeEachInvoiceOnceWhileItMoves": transaction_locks.charge_each_invoice_once_while_it_moves,
    "LocksEndWithTheirProxyOrSession": transaction_locks.end_with_their_proxy_or_session,
    "LocksStopNoPlainWriteInAnUpgradedCluster": transaction_locks.stop_no_plain_write_in_an_upgraded_cluster,
    "LocksMakeANewValidatorWait": transaction_locks.make_a_new_validator_wait,
    "WritesWithoutEffectLockNothing": transaction_views.writes_without_effect_lock_nothing,
    "SnapshotsHaveOneHolderOfAValue": transaction_views.snapshots_have_one_holder_of_a_value,
    "OldDuplicatesKeepNewOnesOut": transaction_views.old_duplicates_keep_new_ones_out,
    "LaterBatchesShowOwnWrites": transaction_views.later_batches_show_own_writes,
    "LargeTransactionsCommitInPieces": large_transactions.commit_in_pieces,
    "LargeTransactionsOutwaitASlowShard": large_transactions.outwait_a_slow_shard,
    "LargeTransactionsSeeTheirChangesThroughMoves": large_transactions.see_their_changes_through_moves_and_failovers,
    "LargeTransactionsEndWholeWhenTheirProxyDies": large_transactions.end_whole_when_their_proxy_dies,
    "SnapshotsOutlastWritesMovesAndFailovers": long_snapshots.outlast_writes_moves_and_failovers,
    "SnapshotsOutlastMovesThereAndBack": long_snapshots.outlast_moves_there_and_back,
    "SnapshotsOutlastRestarts": long_snapshots.outlast_restarts,
    "SnapshotsOutlastAFormerOwner": long_snapshots.outlast_a_former_owner,
    "SnapshotsOutlastTheLossOfAllTables": long_snapshots.outlast_the_loss_of_all_tables,
    "SnapshotsBeginOnAllShardsAtOnce": long_snapshots.begin_on_all_shards_at_once,
    "EventsTellEachWriteOfATransaction": write_events.tell_each_write_of_a_transaction,
    "EventsGiveEachPlainWriteItsOwnTime": write_events.give_each_plain_write_its_own_time,
    "EventsLeaveOutInternalCollections": write_events.leave_out_internal_collections,
    "EventsLookUpThePresentDocument": write_events.look_up_the_present_document,
    "CausalTransactionsSeeWritesOfFasterClocks": causal_order.transactions_see_writes_of_faster_clocks,
    "CausalReadsSeeNoHalfCommit": causal_order.reads_see_no_half_commit,
    "CausalOperationTimeJoinsReadsAndStreams": causal_order.operation_time_joins_reads_and_streams,
    "WaitingStreamsNeedOnlyTheirShards": waiting_streams.need_only_their_shards,
    "WaitingStreamsFollowACollectionToOtherShards": waiting_streams.follow_a_collection_to_other_shards,
    "WaitingStreamsAreToldOfChangesAlsoByNewLeaders": waiting_streams.are_told_of_changes_also_by_new_leaders,
    "SplitEventsComeInFragmentsAndResumeBetweenThem": split_events.come_in_fragments_and_resume_between_them,
    "OrderedChangesGiveTheResultsOfSingleOnes": ordered_changes.give_the_results_of_single_ones,
    "OrderedChangesCountOnceBesideRivalsAndKills": ordered_changes.count_once_beside_rivals_and_kills,
    "AllKindsOfWritesOutlastARollingUpgrade": lambda site: upgraded_writes.outlast_a_rolling_upgrade(site, releases.NEWEST),
    "AllKindsOfWritesOutlastAnUpgradeFrom01": lambda site: upgraded_writes.outlast_a_rolling_upgrade(site, releases.LAST_OF_01),
    "OrderedInsertsObeyWtimeout": ordered_inserts.obey_wtimeout,
    "OrderedInsertsLeaveNoGapWhenKilled": ordered_inserts.leave_no_gap_when_killed,
    "ErrorsOfExprFailEveryKindOfRequest": expression_errors.fail_every_kind_of_request,
    "CompatibilitySurvivesUpgradesAndRestores": expression_errors.setting_survives_upgrades_and_restores,
    "DetailsForDriversAreThoseOfMongodb": driver_details.answer_as_mongodb,
    "CollectionsOfOpenTransactionsAreNotListed": driver_details.hide_uncommitted_at_all_proxies,
    "MistakesHaveTheCodesOfMongodb": driver_details.give_codes_of_mistakes,
    "DatesAreReadInUsualSpellings": dates.read_usual_spellings,
    "DatesFollowChangesOfTheClock": dates.follow_changes_of_the_clock,
    "DatesGiveAllUpdatedDocumentsTheSameNow": dates.give_all_updated_documents_the_same_now,
    "DatesKnowOldNamesOfZones": dates.know_old_names_of_zones,
    "AdmitsOnlyFittingPeers": certificates.admits_only_fitting_peers,
    "ForeignCertificatesOpenNoUserByTheirCommonName": foreign_certificates.open_no_user_by_their_common_name,
    "ForeignCertificatesLogInByTheirSubject": foreign_certificates.log_in_by_their_subject,
    "ForeignCertificatesDoNotJoinNodesWithAKind": foreign_certificates.do_not_join_nodes_with_a_kind,
    "ForeignCertificatesJoinOnlyTheirOwnOrganization": foreign_certificates.join_only_their_own_organization,
    "ForeignCertificatesReachNoSeparateProcess": foreign_certificates.reach_no_separate_process,
    "ForeignCertificatesKeepWorkingAfterAnUpgrade": foreign_certificates.keep_working_after_an_upgrade,
    "ForeignCertificatesNeedAListWithoutAUnit": foreign_certificates.need_a_list_without_a_unit,
    "ForeignCertificatesAreUnboundOnlyByARestoreOfUsers": foreign_certificates.are_unbound_only_by_a_restore_of_users,
    "HostNamesGuardTheConsoleOfAContainer": host_names.guard_the_console_of_a_container,
    "HostNamesReplaceTheAddressOfAllInterfaces": host_names.replace_the_address_of_all_interfaces,
    "HostNamesLetAReverseProxyReachLoopback": host_names.let_a_reverse_proxy_reach_loopback,
    "ImportedFilesHaveTimesWithOffsets": imported_files.have_times_with_offsets,
    "ImportedFilesHaveAnIndexWithoutAHeading": imported_files.have_an_index_without_a_heading,
    "ImportedFilesHaveDotsAndBracketsInHeadings": imported_files.have_dots_and_brackets_in_headings,
    "ImportedFilesHaveTheSyntaxOfShells": imported_files.have_the_syntax_of_shells,
    "NewVolumesCountAsEmpty": new_volumes.count_as_empty,
    "NamesTheCauseWhenTlsFails": certificates.names_the_cause_when_tls_fails,
    "RenewsCertificatesWithoutRestart": certificates.renews_without_restart,
    "ServeStaysOnLoopbackWithoutTlsAndUsers": serve.stays_on_loopback_without_tls_and_users,
    "NodesJoinAndRecoverUnderTlsAndUsers": serve.nodes_join_and_recover,
    "PrometheusAnswersTheDashboard": monitoring.prometheus_answers_the_dashboard,
    "AlertRulesFireOnlyOnFaults": health_reports.alert_rules_fire_only_on_faults,
    "ShardMovesThereAndBackThroughKills": jobs.shard_moves_there_and_back_through_kills,
    "ShardsAreSplitAndPacked": jobs.shards_are_split_and_packed,
    "JobsOfAllKindsPauseResumeAndCancel": jobs.all_kinds_pause_resume_and_cancel,
    "ScheduledBackupOutlastsKillsAndItsStore": scheduled_backups.outlasts_kills_and_its_store,
    "ScheduledBackupIsSteeredAndAsked": scheduled_backups.is_steered_and_asked,
    "RemovalOfAShardMakesNoSilentGap": scheduled_backups.removal_of_a_shard_makes_no_silent_gap,
    "ExportWorksWithoutTheMetadataService": recovery.exports_without_the_metadata_service,
    "BackupThatFollowsIsAJob": scheduled_backups.command_that_follows_is_a_job,
    "LostShardIsRolledBackByForce": lost_shards.rollback_is_forced,
    "LostShardOfAJobIsRolledBackByForce": lost_shards.job_is_rolled_back_by_force,
    "LostShardKeepsValuesUnique": lost_shards.restore_keeps_values_unique,
    "LostShardHasAllKindsOfCollections": lost_shards.restore_has_all_kinds_of_collections,
    "LostShardsAreRestoredOneAfterTheOther": lost_shards.two_are_restored,
    "LostShardsAreRestoredUnderTraffic": disaster_soak.shards_are_restored,
    "LostMetadataKeepsTheCatalogAndTheUsers": lost_metadata.keeps_the_catalog_and_the_users,
    "LostMetadataGoesWithAShard": lost_metadata.goes_with_a_shard,
    "LostMetadataOfNodesIsRebuilt": lost_metadata.of_nodes_is_rebuilt_and_an_old_node_returns,
    "LostMetadataIsRebuiltUnderTraffic": disaster_soak.metadata_is_rebuilt,
    "JobsOfRestoresAndIndexesPause": jobs.restores_and_index_builds_pause,
    "MetricsCountAnOutage": alarms.metrics_count_an_outage,
    "LostRegionIsOneProblem": alarms.lost_region_is_one_problem,
    "StatusNamesFaultsAlsoWithoutAMajority": health_reports.status_names_faults_also_without_a_majority,
    "DiagnosisHasNoDocumentsOrSecrets": health_reports.diagnosis_has_no_documents_or_secrets,
    "ListsCancelsAndTracesRequests": monitoring.lists_cancels_and_traces_requests,
    "StaysHealthyWhileACollectionIsCreated": monitoring.stays_healthy_while_a_collection_is_created,
    "AnswersOverloadByName": monitoring.answers_overload_by_name,
    "OperationsReachAllProxies": mongo_monitoring.operations_reach_all_proxies,
    "CountsAndObeysParameters": mongo_monitoring.counts_and_obeys_parameters,
    "MongostatAndMongotopRun": mongo_monitoring.mongostat_and_mongotop_run,
    "RestoresABackupTakenUnderWritesAndMoves": backups.restores_a_backup_taken_under_writes_and_moves,
    "RefusesDamagedBackups": backups.refuses_damaged_backups,
    "RestoresConsistentMomentsIntoOtherShapes": archives.restores_consistent_moments_into_other_shapes,
    "ResumesABackupIntoS3": archives.resumes_a_backup_into_s3,
    "BackupFollowsChangesOfCollections": archives.follows_changes_of_collections,
    "RemovalOfAShardWaitsForASlowBackup": archives.removal_of_a_shard_waits_for_a_slow_backup,
    "TakesANewBaseWhenChangesAreLost": archives.takes_a_new_base_when_changes_are_lost,
    "BackupsCoverEachMomentOfAResharding": resharded_backups.cover_each_moment,
    "BackupsFollowEachKindOfResharding": resharded_backups.follow_each_kind,
    "RestoreResumesWithinAResharding": resharded_backups.resume_within_a_resharding,
    "SpreadByAHashKeepsTheOrder": spread_keys.keep_the_order,
    "SpreadByAHashDividesAscendingIds": spread_keys.divide_ascending_ids,
    "SpreadByAFieldLetsItChange": spread_keys.change_the_field,
    "SpreadByAFieldKeepsThePlaceOfACursor": spread_keys.meet_each_document_once,
    "SpreadByAFieldShowsUpdatesToTheCli": spread_keys.show_a_key_change_to_the_cli,
    "SpreadByAFieldFindsTheFirstArray": spread_keys.find_the_first_array,
    "SpreadByAFieldTakesTheFirstArrayInATransaction": spread_keys.take_the_first_array_in_a_transaction,
    "SpreadByAFieldNeedsFewRequests": spread_keys.need_few_requests,
    "SpreadByAFieldCanBeCancelled": spread_keys.cancel_a_spread,
    "SpreadByAHashIsRestored": spread_keys.restore_each_key,
    "BalancerChoosesTheKey": spread_keys.let_the_balancer_choose,
    "ReshardingSparesTransactions": quiet_reshardings.spare_transactions,
    "ReshardingFollowsIndexesAndNames": quiet_reshardings.follow_indexes_and_names,
    "ReshardingSparesCursorsAndMerges": quiet_reshardings.spare_cursors_and_merges,
    "TakesANewBaseWhenAFileIsMissing": archives.takes_a_new_base_when_a_file_is_missing,
    "KeepsBackupsOfFormat1": archives.keeps_format_1,
    "RecoversFromOneOfThreeDisks": recovery.recovers_from_one_of_three_disks,
    "BuildsAnIndexThatTheSurvivorHasMissed": recovery.builds_an_index_that_the_survivor_has_missed,
    "RefusesAMetadataSurvivorThatMissedAnIndex": recovery.refuses_a_metadata_survivor_that_missed_an_index,
    "ConsoleShowsAndMovesChunks": console.shows_and_moves_chunks,
    "StreamsLoseNothingWhenKilled": streams.lose_nothing_when_killed,
    "StreamsLeaveNoSilentGap": streams.leave_no_silent_gap,
    "NodesReturnWithoutTheirDisks": founding.nodes_return_without_their_disks,
    "NodeReplacesOneThatHasJustHung": founding.node_replaces_one_that_has_just_hung,
    "OnlyInitFoundsWithAList": founding.only_init_founds_with_a_list,
    "HiddenClusterStopsAFounder": founding.hidden_cluster_stops_a_founder,
    "TwoNodesFoundNoSecondCluster": founding.two_nodes_found_no_second_cluster,
    "StatusNamesNodesWithoutJoin": rivals.status_names_nodes_without_join,
    "ProxyKeepsItsCluster": rivals.proxy_keeps_its_cluster,
    "ProxiesKeepEachOthersChanges": rivals.proxies_keep_each_others_changes,
    "GrowsToSixNodesWithoutLosingACopy": placement.grows_to_six_nodes_without_losing_a_copy,
    "BalancerSpreadsALargeCollection": spreading.balancer_spreads_a_large_collection,
    "BalancerSpreadsWhatPaysAndTakesItBack": spreading.balancer_spreads_what_pays_and_takes_it_back,
    "OutKeepsASpread": spreading.out_keeps_a_spread,
    "RestoreSpreadsWhatDoesNotFit": spreading.restore_spreads_what_does_not_fit,
    "SpreadsACollectionByHand": spreading.spreads_a_collection_by_hand,
    "RestoreFollowsTheTagsOfTheTarget": placement.restore_follows_the_tags_of_the_target,
    "AsksBeforeAChunkLeavesItsZone": placement.asks_before_a_chunk_leaves_its_zone,
    "TakesWritesAgainAfterDeletesOnAFullDisk": resources.takes_writes_again_after_deletes_on_a_full_disk,
    "FailsAnIndexBuildOnAFullDisk": resources.fails_an_index_build_on_a_full_disk,
    "GivesSpaceBackWhileIdle": resources.gives_space_back_while_idle,
    "LargeResultsAreRefusedWhileTheyGrow": large_results.are_refused_while_they_grow,
    "LargeResultsLeaveTheNodeBelowItsMemory": large_results.leave_the_node_below_its_memory,
    "PatternsCompileCheaply": patterns.compile_cheaply,
    "PatternsLookAroundInLongTexts": patterns.look_around_in_long_texts,
    "BudgetsFollowTheMemoryLimit": resources.budgets_follow_the_memory_limit,
    "IndexesGiveTheOrderWithoutASort": index_plans.give_the_order_without_a_sort,
    "IndexesCoverQueriesWithExactTypes": index_plans.cover_queries_with_exact_types,
    "IndexesGroupWithoutReadingDocuments": index_plans.group_without_reading_documents,
    "IndexesObeyMinAndMax": index_plans.obey_min_and_max,
    "IndexesHoldLongValuesAndReferences": index_plans.hold_long_values_and_references,
    "OddDocumentsKeepTheirBytes": odd_documents.odd_documents_keep_their_bytes,
    "OddRequestsWorkAsInMongodb": odd_documents.odd_requests_work_as_in_mongodb,
    "TimeSeriesAnswerDriversAndExpire": time_series.answer_drivers_and_expire,
    "TimeSeriesHoldWhereverTheDataGoes": time_series.hold_wherever_the_data_goes,
    "GlobalIndexesHoldWhereverTheDataGoes": global_indexes.hold_wherever_the_data_goes,
    "WritesWithoutTheKeyArePlainWrites": keyless_writes.are_plain_writes,
    "WritesPassASplitThatTheirProxyDoesNotKnow": keyless_writes.pass_a_split_that_their_proxy_does_not_know,
    "TwoAttemptsChangeOneDocument": keyless_writes.two_attempts_change_one_document,
    "GrpcRetriesChangeOneDocument": keyless_writes.grpc_retries_change_one_document,
    "BulksByValueAnswerAsUnsharded": keyless_writes.bulks_by_value_answer_as_unsharded,
    "BulksByValueNeedFewSyncs": keyless_writes.bulks_by_value_need_few_syncs,
    "SpreadSortsAskOnlyWhatTheyNeed": spread_sorts.ask_only_what_they_need,
    "SpreadSortsAnswerAsUnsharded": spread_sorts.answer_as_unsharded,
    "TransactionsOutlastASpread": spread_transactions.outlast_a_spread,
    "GlobalEntriesStayInTheZones": zoned_entries.stay_in_the_zones,
    "GlobalIndexesNameDuplicatesAndGetRepaired": global_indexes.name_duplicates_and_get_repaired,
    "RefusesAnIdTwiceOnAShard": global_indexes.refuse_an_id_twice_on_a_shard,
    "SpreadKeepsItsPromises": global_indexes.spread_keeps_its_promises,
    "ConvertsIndexesLikeMongodb": unique_conversion.answers_like_mongodb,
    "ConversionLetsNoDuplicateIn": unique_conversion.lets_no_duplicate_in_through_moves_and_failovers,
    "UniqueRacesLeaveOneOwnerInASpreadCollection": unique_races.leave_one_owner_in_a_spread_collection,
    "UniqueRacesLeaveOneOwnerInAShardedCollection": unique_races.leave_one_owner_in_a_sharded_collection,
    "UniqueRacesOfEqualUpsertsInsertOnce": unique_races.of_equal_upserts_insert_once,
    "UniqueRacesForTwoValuesGetAWinner": unique_races.for_two_values_get_a_winner,
    "UniqueRacesLetAnInsertWaitForALongTransaction": unique_races.let_an_insert_wait_for_a_long_transaction,
    "UniqueRacesEndABuildOrRefuseTheDuplicate": unique_races.end_a_build_or_refuse_the_duplicate,
    "PipelinesHoldOnlyWhatTheyNeed": pipeline_limits.hold_only_what_they_need,
    "PipelinesReadLittleOnSeveralShards": pipeline_limits.read_little_on_several_shards,
    "SortsOnceWithoutAnIndex": reads.sorts_once_without_an_index,
    "SortsMoreThanFitsIntoMemory": reads.sorts_more_than_fits_into_memory,
    "ReadsOnlyWhatIndexesName": reads.reads_only_what_indexes_name,
    "FollowsHintsLikeMongodb": reads.follows_hints_like_mongodb,
    "CursorsContinueWhileChunksSplitAndMove": reads.cursors_continue_while_chunks_split_and_move,
    "SamplesChunksByTheirSizes": reads.samples_chunks_by_their_sizes,
    "FindsOneWhileALaterShardIsDown": reads.finds_one_while_a_later_shard_is_down,
    "ReadsLikeMongodb": compatibility.reads_like_mongodb,
    "WritesLikeMongodb": compatibility.writes_like_mongodb,
    "BulkWritesRepeatAndRollBack": compatibility.bulk_writes_repeat_and_roll_back,
    "CompressesMessages": wire_compression.compresses_messages,
    "WritesAgreeWithMongodbInEveryForm": bulk_writes.agree_with_mongodb_in_every_form,
    "WritesNeedFewRequestsForManyChunks": bulk_writes.need_few_requests_for_many_chunks,
    "WritesFindADuplicateBetweenRangesInATransaction": bulk_writes.find_a_duplicate_between_ranges_in_a_transaction,
    "WritesFollowHints": searching_writes.writes_follow_hints,
    "ChangesEachMatchOnceWithoutTheShardKey": searching_writes.changes_each_match_once_without_the_shard_key,
    "CursorsFollowKeysThroughRestartsAndMoves": searching_writes.cursors_follow_keys_through_restarts_and_moves,
    "UpdatesADocumentWhoseKeyChanges": searching_writes.updates_a_document_whose_key_changes,
    "ListedWritesMeetKeysThatChangeShards": searching_writes.listed_writes_meet_keys_that_change_shards,
    "LongSearchesEndOnlyWhenTold": searching_writes.long_searches_end_only_when_told,
    "ShardedCollectionsGetAnIndexOnId": searching_writes.sharded_collections_get_an_index_on_id,
    "ObeysWriteConcerns": writes.obeys_write_concerns,
    "UpsertsWithDifferentFiltersMeet": writes.upserts_with_different_filters_meet,
    "SortedCursorsSurviveAMerge": placement.sorted_cursors_survive_a_merge,
    "RetryRecordsFollowAChangedKey": writes.retry_records_follow_a_changed_key,
    "StreamDeletesBeforeItInsertsUnderANewKey": writes.stream_deletes_before_it_inserts_under_a_new_key,
    "RefusesHarmfulMistakes": writes.refuses_harmful_mistakes,
    "ShortensAnIndexNameBetweenCharacters": writes.shortens_an_index_name_between_characters,
    "RestoresRespelledKeys": collated_restores.restores_respelled_keys,
    "ImportsReplaceTheSameSpelling": collated_restores.imports_replace_the_same_spelling,
    "TimestampsAscendInEveryWrite": server_timestamps.timestamps_ascend_in_every_write,
    "TimestampsAscendAcrossLeadersAndOwners": server_timestamps.timestamps_ascend_across_leaders_and_owners,
    "WrongClocksAreOutvoted": clocks.wrong_clocks_are_outvoted,
    "WorksWhileHybridTimeIsAhead": clocks.works_while_hybrid_time_is_ahead,
    "ADriverKeepsItsOrderThroughTwoProxies": client_times.a_driver_keeps_its_order,
    "ADriverKeepsItsOrderThroughTwoNodes": client_times.a_driver_keeps_its_order_through_nodes,
    "AGrpcProgramKeepsItsOrderThroughTwoProxies": client_times.a_grpc_program_keeps_its_order,
    "AClientCannotPushTheTime": client_times.a_client_cannot_push_the_time,
    "WritesOnSeveralShardsHaveDifferentTimes": client_times.writes_on_several_shards_have_different_times,
    "CopiesKeepEmptyTimestamps": server_timestamps.copies_keep_empty_timestamps,
    "CommitsObeyANewSchema": schema_races.commits_obey_a_new_schema,
    "WritesUnderWayObeyANewValidator": schema_races.writes_under_way_obey_a_new_validator,
    "RefusedWritesKeepTheIndexOnId": schema_races.refused_writes_keep_the_index_on_id,
    "NodesOutlastFullDisks": volumes.nodes_outlast_full_disks,
    "NodesRaiseAReserveThatCannotWork": volumes.nodes_raise_a_reserve_that_cannot_work,
    "FollowersOutlastTheirSmallerDisks": volumes.followers_outlast_their_smaller_disks,
    "DeletesFreeADiskThatIndexesHaveFilled": volumes.deletes_free_a_disk_that_indexes_have_filled,
    "WorksWithoutHardLinks": volumes.work_without_hard_links,
    "MongodLockedSecondaryHoldsNoWrite": fsync_locks.locked_secondary_holds_no_write,
    "MongodLockedPrimaryHoldsWritesUntilItsRestart": fsync_locks.locked_primary_holds_writes_until_its_restart,
    "FsyncLockHoldsAProxyThatIsCutOff": fsync_locks.shards_hold_the_writes_of_a_proxy_that_is_cut_off,
    "FsyncLockEndsIfItsProxyDiesBeforeTheAnswer": fsync_locks.lock_ends_if_its_proxy_dies_before_the_answer,
    "SingleNodeCanBeCopiedUnderFsyncLock": fsync_locks.single_node_can_be_copied,
    "SurvivorOfKillsServesReads": lambda site: outages.survivor_serves_reads(site, freezes=False),
    "SurvivorOfFreezesServesReads": lambda site: outages.survivor_serves_reads(site, freezes=True),
    "LastPrimaryServesAsASecondary": outages.last_primary_serves_as_a_secondary,
    "SnapshotOutlastsAShortSilence": outages.snapshot_outlasts_a_short_silence,
    "GivesPartialResults": outages.gives_partial_results,
    "ReadWaitsForAFrozenShard": outages.read_waits_for_a_frozen_shard,
    "SnapshotSessionsReadManyBatches": reads.snapshot_sessions_read_many_batches,
    "CollatesAndIndexesLikeMongodb": schemas.collates_and_indexes_like_mongodb,
    "HasOptionsLikeMongodb": schemas.has_options_like_mongodb,
    "StreamsOldDocumentsAndSchemas": schemas.streams_old_documents_and_schemas,
    "RefusesCostlyRequestsQuickly": schemas.refuses_costly_requests_quickly,
    "SizesWaitForARestart": schema_moves.sizes_wait_for_a_restart,
    "OptionsHoldWhereverTheDataGoes": schema_moves.options_hold_wherever_the_data_goes,
    "WritesWithoutTheKeyLikeMongodb": keyless.writes_without_the_key_like_mongodb,
    "RepeatedWritesChooseOneDocument": keyless.repeated_writes_choose_one_document,
    "RepeatsFollowTheirOutcomes": keyless.repeats_follow_their_outcomes,
    "WorkersTakeEachJobOnce": keyless.workers_take_each_job_once,
    "SlowTransactionsGetThrough": keyless.slow_transactions_get_through,
    "WritesGetThroughOnEitherShard": keyless.writes_get_through_on_either_shard,
    "KeysChangeDuringAResharding": shard_keys.keys_change_during_a_resharding,
    "RepeatedKeyChangesOutlastAResharding": shard_keys.repeated_key_changes_outlast_a_resharding,
    "RefinesAShardKey": shard_keys.refines_a_key,
    "UnshardsACollection": shard_keys.unshards_a_collection,
    "HashesALaterFieldOfTheKey": shard_keys.hashes_a_later_field,
    "PosesAsAReplicaSet": replica_set.poses_as_a_replica_set,
    "AnswersToolsAsAReplicaSet": replica_set.answers_tools_as_a_replica_set,
    "EachCommandWorksOrIsRefusedByName": upkeep.each_command_works_or_is_refused,
    "CopiesEndWithoutTheirProxy": steps.copies_end_without_their_proxy,
    "LateConversionLosesNoWrite": steps.late_conversion_loses_no_write,
    "ConversionWarnsOfDroppedDocuments": steps.conversion_warns_of_dropped_documents,
    "TransactionOwnsWhatItCreates": steps.transaction_owns_what_it_creates,
    "CreationsEndWithADeadProxy": steps.creations_end_with_a_dead_proxy,
    "CreationsOutlastADeathAfterTheCommit": steps.creations_outlast_a_death_after_the_commit,
    "RestoreClosesItsCollections": steps.restore_closes_its_collections,
    "RestoredPartLosesNoWrite": steps.restored_part_loses_no_write,
    "CapsACollectionWithoutLosingWrites": upkeep.caps_without_losing_writes,
    "FsyncLockHoldsWritesAtAllProxies": upkeep.lock_holds_writes_at_all_proxies,
    "NothingExpiresUnderFsyncLock": upkeep.nothing_expires_under_the_lock,
    "DefaultConcernsReachAllProxies": upkeep.default_concerns_reach_all_proxies,
    "SearchesInEveryRequestLikeMongodb": text_and_geo.searches_in_every_request_like_mongodb,
    "UnusualIndexesSearchLikeMongodb": text_and_geo.unusual_indexes_search_like_mongodb,
    "GeneratedSearchesAgreeWithMongodb": text_and_geo.generated_searches_agree_with_mongodb,
    "RankedCursorsSurviveMoves": text_and_geo.ranked_cursors_survive_moves,
    "DumpsRestoreInBothDirections": dumps.dumps_restore_in_both_directions,
    "MongodWritesAsAStandalone": stand_in.writes_as_a_standalone,
    "MongodRunsFromAConfigurationFile": stand_in.runs_from_a_configuration_file,
    "MongodRefusesWhatItCannotObey": stand_in.refuses_what_it_cannot_obey,
    "MongodDemandsLoginsAndTlsWhenAsked": stand_in.demands_logins_and_tls_when_asked,
    "MongodIgnoresTheSettingsFileOfANode": stand_in.ignores_the_settings_file_of_a_node,
    "MongodFormsAReplicaSet": stand_in.forms_a_replica_set,
    "MongodRefillsAnEmptiedMember": stand_in.refills_an_emptied_member,
    "TransactionsOutlastFaultsOfThePrimary": failover_transactions.outlast_faults_of_the_primary,
    "TransactionsEndWhenTheirDriverLeaves": failover_transactions.end_when_their_driver_leaves,
    "RefusalsSpareTheBacklogOfASlowDisk": refusals.spare_the_backlog_of_a_slow_disk,
    "MongodKeepsChunksMoving": stand_in.keeps_chunks_moving,
    "MongodCanBeCopiedUnderFsyncLock": stand_in.can_be_copied_under_the_lock,
    "ImageObeysTheRootPasswordAndInitScripts": containers.obeys_the_root_password_and_init_scripts,
    "DriversReachTheInstallations": installations.drivers_reach_the_installations,
    "RunsTheCommandsOfTheComposeFile": installations.runs_the_commands_of_the_compose_file,
    "RunsTheCommandsOfTheStatefulSet": installations.runs_the_commands_of_the_stateful_set,
    "NodesGrowRepairMoveAndRetire": node_changes.grow_repair_move_and_retire,
    "NodesRestoreCopiesWithoutASpare": node_changes.restore_copies_without_a_spare,
    "NodesOutlastFlappingAndASplit": node_changes.outlast_flapping_and_a_split,
    "AnEmptyNodeInheritsALivingAddress": node_changes.empty_node_inherits_a_living_address,
    "NodesRestartOneAfterTheOther": node_changes.restart_one_after_the_other,
    "NodesOfAnOlderClusterWaitForTheOperator": node_changes.older_cluster_waits_for_the_operator,
    "NodesOfLevel16OpenAtOtherAddresses": node_fixture.opens_at_other_addresses,
    "AClusterOfLevel20OpensWithAllItsKindsOfData": release_fixture.opens_and_goes_on,
    "ASingleNodeMovesToAnotherMachine": node_changes.single_node_moves_to_another_machine,
    "MaintenanceWaitsForANewDisk": node_changes.maintenance_waits_for_a_new_disk,
    "CommandsOf5bbd9fdWork": lambda site: old_clients.commands_work(site, "5bbd9fd"),
    "CommandsOffaaaf44Work": lambda site: old_clients.commands_work(site, "faaaf44"),
    "CommandsOf0913757Work": lambda site: old_clients.commands_work(site, "0913757"),
    "CommandsOfe06f74cWork": lambda site: old_clients.commands_work(site, "e06f74c"),
    "AStoppingNodeEndsItsRequests": node_changes.stopping_node_ends_its_requests,
    "CursorsAndTransactionsOutliveChangesOfRoles": links.sessions_outlive_changes_of_roles,
    "FrozenNodesAndLostPacketsCostAFailover": links.frozen_nodes_and_lost_packets_cost_a_failover,
    "NodesOutlastASilentNameServer": links.nodes_outlast_a_silent_name_server,
    "StatusNamesASilentNameServer": lambda site: faults_table.check_row(site, "dns", "follower"),
    "DriversLeaveANodeThatCannotCallOthers": lambda site: faults_table.check_row(site, "calls-out", "leader"),
    "ReplicasRecoverWhenDamageOnAllIsGone": lambda site: faults_table.check_row(site, "data-bit", "all"),
    "OldReleaseRunsAgainAfterAKillDuringACopy": lambda site: downgrade.runs_again_after_a_kill_during_a_copy(site, releases.LAST_OF_01),
    "NewestReleaseRunsAgainAfterAKillDuringACopy": lambda site: downgrade.runs_again_after_a_kill_during_a_copy(site, releases.NEWEST),
    "PipelineBatchesEndWithTheirMoment": long_pipelines.batches_end_with_their_moment,
    "PipelineJoinsKeepTheirMoment": long_pipelines.joins_keep_their_moment,
    "PipelineWritersNameADuplicateId": long_pipelines.writers_name_a_duplicate_id,
    "KillingACursorEndsItsBatch": long_pipelines.killing_a_cursor_ends_its_batch,
    "ReadsPassTheOpenCommitOfADeadShard": open_commits.reads_of_other_documents_do_not_wait,
    "LeadersSpreadOverHosts": node_changes.leaders_spread_over_hosts,
    "ClosesADatabaseToAllButItsWriter": closed_database.admits_only_its_writer,
    "TakesTheCredentialsOfMongodb": closed_database.takes_credentials,
    "RegionsGetTheirVotersAndLeaders": regions.place_voters_and_leaders,
    "TlsIsSwitchedOnNodeByNode": tls_switch.switches_on_node_by_node,
    "EncryptedBackupsRefuseWrongKeysAndChangedBytes": encrypted_backups.refuse_wrong_keys_and_changed_bytes,
    "RestoredMomentsHaveTheirOwnSchemas": restored_moments.have_their_own_documents_and_schemas,
    "RestoresBackupsOfFormats2To4": archives.keeps_formats_2_to_4,
    "RestoredCappedCollectionGoesOnAfterALaterClock": archives.capped_collection_goes_on_after_a_later_clock,
    "ArchiveContinuesAfterAnUpgrade": archives.continues_an_archive_after_an_upgrade,
    "ArchiveOfFormat2FollowsChangesOfCollections": lambda site: archives.follows_changes_of_collections(site, of_format_2=True),
    "BacksUpIntoMinio": outside_servers.backs_up_into_minio,
    "BackupOutlastsABusyStoreAndItsKeys": outside_servers.backup_outlasts_a_busy_store_and_its_keys,
    "BackupFollowsThePoliciesOfABucket": s3_setups.follows_the_policies_of_a_bucket,
    "LateWriteOfABackupChangesNothing": s3_setups.late_write_changes_nothing,
    "BackupCopesWithOddAnswers": s3_setups.copes_with_odd_answers,
    "BackupReadsTheFilesOfAws": s3_setups.reads_the_files_of_aws,
    "BackupTakesTheKeysOfRoles": s3_setups.takes_the_keys_of_roles,
    "ImportsFromMongodb": outside_servers.imports_from_mongodb,
}
# Seconds; less than ctest allows, so that the processes are stopped.
LIMIT = 14_000 if os.environ.get("TERRANE_LONG") else 840


def give_up(*_: object) -> None:
    raise TimeoutError(f"the test has taken over {LIMIT} s")


def main() -> None:
    faulthandler.enable(sys.stdout)  # a driver's C code may crash
    signal.signal(signal.SIGALRM, give_up)
    with contextlib.ExitStack() as ends:
        if len(sys.argv) > 4:
            work = Path(sys.argv[4]).resolve()
            work.mkdir()
        else:
            work = Path(ends.enter_context(tempfile.TemporaryDirectory(prefix="terrane-production-")))
            signal.alarm(LIMIT)
        site = Site(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve(), work, ends)
        try:
            TESTS[sys.argv[3]](site)
        except BaseException:
            # Also before the logs, for those who see only the beginning of the output.
            traceback.print_exc(file=sys.stdout)
            site.print_logs()
            raise


main()
# Threads that close a driver may still run its C code, which is not safe while the interpreter ends.
sys.stdout.flush()
os._exit(0)
