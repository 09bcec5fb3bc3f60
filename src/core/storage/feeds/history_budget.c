//  history_budget: see history_budget.h.
//  SPDX-License-Identifier: MPL-2.0
#include "history_budget.h"

#include "storage/budgets/budgets.h"

void
history_budget_update (storage_t *storage)
{
    const storage_config_t *config = &storage->config;
    histories_t *histories = &storage->histories;
    if (!config->budgets || !config->history_bytes || !histories_were_used (histories))
        return;
    histories->limit = budgets_share_history (config->budgets, config->index, config->actors,
                                              config->history_bytes, histories->bytes);
    histories_trim (histories);
}
