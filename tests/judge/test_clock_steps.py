from judge.clock_steps import ClockSteps


class Machine:
    def __init__(self):
        self.offset = self.now = 0.0
        self.steps = ClockSteps(lambda: self.offset, lambda: self.now)


def test_a_clock_that_is_not_set_delays_no_write():
    machine = Machine()
    machine.offset, machine.now = 0.0002, 100
    assert machine.steps.disagreement() == 0


def test_writes_keep_the_distance_of_a_step_until_the_proxies_have_followed_it():
    machine = Machine()
    machine.offset = -2
    assert machine.steps.disagreement() == 2
    machine.now = 20
    assert machine.steps.disagreement() == 2
    machine.now = 30
    assert machine.steps.disagreement() == 0


def test_a_long_step_forward_costs_only_seconds():
    machine = Machine()
    machine.offset = 3600
    assert machine.steps.disagreement() == 3
