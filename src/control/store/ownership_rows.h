#pragma once

#include "control/model/ownership.h"
#include "control/store/rows.h"

namespace penumbra::control {

inline constexpr std::string_view kServiceNote = "notes/service", kDdlNotes = "notes/pending_ddl:";

/// A record without a table on either cluster removes the row.
RowChange table_change(const TableName& name, const TableRecord& record);
Result<TableRecords> tables_in(const Rows& rows);

/// Returns the changes that put the record into `stored`.
RowChanges service_changes(const ServiceRecord& record, const Rows& stored);
Result<ServiceRecord> service_in(const Rows& rows);

}  // namespace penumbra::control
