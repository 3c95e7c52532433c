#include "base/capacities.h"

namespace penumbra {

namespace {

constinit Capacities current_capacities;

}  // namespace

const Capacities& capacities() {
    return current_capacities;
}

void set_capacities(const Capacities& values) {
    current_capacities = values;
}

}  // namespace penumbra
