#pragma once

#include <string>

#include "cluster/session.h"
#include "cql/ddl/translate.h"
#include "runtime/task.h"
#include "schema/schema_changes.h"

namespace penumbra::schema {

/// How a schema change ended on the cluster that is not the primary.
struct MadeThere {
    SchemaChangeRecord record;
    /// It was not refused: the cluster was not reached, or takes nothing now. The same again may work.
    bool not_taken = false;
    bool is_made() const {
        return record.outcome == SchemaChangeRecord::Outcome::same ||
               record.outcome == SchemaChangeRecord::Outcome::translated ||
               record.outcome == SchemaChangeRecord::Outcome::nothing;
    }
};

/// Makes the change on the session's cluster, in its words (cql::ddl). `keyspace`: what completes its names, empty if
/// nothing. `timeout`: for each statement that it becomes.
Task<MadeThere> make_there(cluster::Session* there, cql::ddl::Options options, std::string text, std::string keyspace,
                           Nanos timeout);

}  // namespace penumbra::schema
