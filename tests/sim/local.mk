#  SPDX-License-Identifier: MPL-2.0
#  Whole clusters of the cores on one thread: see tests/sim/README.md
SIM_SOURCES = tests/sim/sim.h tests/sim/sim_chance.c tests/sim/sim_chance.h \
    tests/sim/sim_config.c tests/sim/sim_config.h tests/sim/sim_config.def \
    tests/sim/sim_recipe.c tests/sim/sim_recipe.h tests/sim/sim_ingredient.def \
    tests/sim/sim_search.c tests/sim/sim_search.h \
    tests/sim/sim_actor.c tests/sim/sim_ap.c tests/sim/sim_full.c tests/sim/sim_check.c \
    tests/sim/sim_ap_learner.c tests/sim/sim_ap_learner.h \
    tests/sim/sim_ap_retry.c tests/sim/sim_ap_retry.h \
    tests/sim/sim_clocks.c tests/sim/sim_clocks.h \
    tests/sim/sim_upgrade.c tests/sim/sim_upgrade.h \
    tests/sim/sim_old_hashes.c tests/sim/sim_old_hashes.h \
    tests/sim/sim_wraps.c tests/sim/sim_wraps.h \
    tests/sim/sim_rollback.c tests/sim/sim_rollback.h tests/sim/sim_scenario_rollback.c \
    tests/sim/sim_rollback_steps.c tests/sim/sim_rollback_steps.h tests/sim/sim_scenario_jump.c \
    tests/sim/sim_backup.c tests/sim/sim_mishap.c tests/sim/sim_scenario_disk.c \
    tests/sim/sim_scenario_recover.c tests/sim/sim_collection.c tests/sim/sim_collection_nodes.c \
    tests/sim/sim_collection_model.c tests/sim/sim_collection_model.h \
    tests/sim/sim_client.c tests/sim/sim_commit.c tests/sim/sim_disk.c tests/sim/sim_exec.c tests/sim/sim_exec.h \
    tests/sim/sim_settings.c tests/sim/sim_settings.h tests/sim/sim_limits.c tests/sim/sim_limits.h \
    tests/sim/sim_fences.c tests/sim/sim_fences.h \
    tests/sim/sim_follow.c tests/sim/sim_follow.h \
    tests/sim/sim_kept.c tests/sim/sim_kept.h tests/sim/sim_owned.c tests/sim/sim_owned.h \
    tests/sim/sim_idle.c tests/sim/sim_idle.h \
    tests/sim/sim_mixed.c tests/sim/sim_mixed.h tests/lib/serial.c tests/lib/serial.h $(INSPECT) \
    tests/sim/sim_health.c tests/sim/sim_health.h tests/sim/sim_sides.h \
    tests/sim/sim_checks.c tests/sim/sim_checks.h tests/sim/sim_trouble.c tests/sim/sim_trouble.h \
    tests/sim/sim_operator.c tests/sim/sim_operator.h tests/sim/sim_tool.c tests/sim/sim_tool.h \
    tests/sim/sim_procedure.h tests/sim/sim_routine.c tests/sim/sim_emergency.c \
    tests/sim/sim_head_start.c tests/sim/sim_kernel.c tests/sim/sim_large.c tests/sim/sim_large.h \
    tests/sim/sim_lock.c tests/sim/sim_lock.h tests/sim/sim_lock_check.c tests/sim/sim_main.c tests/sim/sim_moves.c tests/sim/sim_nemesis.c \
    tests/sim/sim_network.c tests/sim/sim_partial.c tests/sim/sim_scenario_standby.c tests/sim/sim_plan.c tests/sim/sim_process.c \
    tests/sim/sim_pipeline.c tests/sim/sim_pipeline.h \
    tests/sim/sim_gateway.c tests/sim/sim_gateway.h \
    tests/sim/sim_interpreter.c tests/sim/sim_interpreter.h \
    tests/sim/sim_mailbox.c tests/sim/sim_mailbox.h \
    tests/sim/sim_ports.c tests/sim/sim_ports.h \
    tests/sim/sim_precedence.c tests/sim/sim_precedence.h \
    tests/sim/sim_pubsub.c tests/sim/sim_pubsub.h \
    tests/sim/sim_subscribers.c tests/sim/sim_subscribers.h \
    tests/sim/sim_redis.c tests/sim/sim_redis.h \
    tests/sim/sim_redis_history.c tests/sim/sim_redis_history.h \
    tests/sim/sim_redis_judge.c tests/sim/sim_redis_workload.c \
    tests/sim/sim_intents.c tests/sim/sim_intents.h \
    tests/sim/sim_scenario_parts.c tests/sim/sim_scenario_parts.h \
    tests/sim/sim_joined.c tests/sim/sim_joined.h tests/sim/sim_parked.c tests/sim/sim_parked.h \
    tests/sim/sim_router.c tests/sim/sim_run.c tests/sim/sim_transact.c tests/sim/sim_watch.c \
    tests/sim/sim_scenario_floor.c tests/sim/sim_scenario_floor.h \
    tests/sim/sim_verify.c tests/sim/sim_verify.h \
    tests/sim/sim_repair.c tests/sim/sim_repair.h \
    tests/sim/sim_stalls.c tests/sim/sim_stalls.h \
    tests/sim/sim_reads.c tests/sim/sim_reads.h tests/sim/sim_stopped.c tests/sim/sim_stopped.h \
    tests/sim/sim_scale.c tests/sim/sim_scenario.c tests/sim/sim_script.c tests/lib/linear.c tests/lib/linear.h
SIM_CPPFLAGS = -I$(top_srcdir)/tests $(CORE_CPPFLAGS)

check_PROGRAMS += tests/sim/sim
tests_sim_sim_SOURCES = $(SIM_SOURCES)
tests_sim_sim_CPPFLAGS = $(SIM_CPPFLAGS)
tests_sim_sim_LDADD = libzgrid-core.la -lm

#  The same with the core compiled so that each rule of fault_rule.def can be left out
check_PROGRAMS += tests/sim/sim-mutants
tests_sim_sim_mutants_SOURCES = $(SIM_SOURCES) $(libzgrid_core_la_SOURCES)
tests_sim_sim_mutants_CPPFLAGS = $(SIM_CPPFLAGS) -DMUTANTS
tests_sim_sim_mutants_LDADD = $(SODIUM_LIBS) -lm

SIM_TESTS = tests/sim/check_sim.sh tests/sim/check_mutants.sh
dist_check_SCRIPTS += $(SIM_TESTS)
TESTS += $(SIM_TESTS)
EXTRA_DIST += tests/sim/seeds.txt tests/sim/mutants.txt

#  make soak-sim SECONDS=n: searches new seeds
soak-sim: tests/sim/sim
	tests/sim/sim --seconds $(or $(SECONDS),600) --jobs $$(getconf _NPROCESSORS_ONLN)

#  make soak SECONDS=n: so, and with real processes
soak: soak-sim soak-live

#  make check-sim: this folder alone
check-sim: all
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='$(SIM_TESTS)'

.PHONY: soak soak-sim check-sim
