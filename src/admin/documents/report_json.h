#pragma once

#include <vector>

#include <boost/json/object.hpp>

#include "control/store/history_records.h"

namespace penumbra::admin {

/// The auditor's report of a complete migration. `log` is control::AuditLog::concerning() it.
boost::json::object report_json(const control::Migration& migration, std::vector<control::AuditEntry> log);

}  // namespace penumbra::admin
