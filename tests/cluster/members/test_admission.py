"""The rules by which a machine becomes a member, and by which a member finds its address."""

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.members.admission import (
    choose_member_number,
    find_replaced_members,
    has_foreign_record,
    list_numbers_in_names,
)
from orchestrator.cluster.members.admission_route import AdmitMember, parse_admission_request
from orchestrator.cluster.members.location import format_api_url, select_dial_addresses
from orchestrator.cluster.members.roster import MemberRecord
from orchestrator.cluster.members.state_file import MemberState, apply_member_state

ADDRESSES = {1: "tcp://first:2380", 2: "tcp://second:2380"}


@pytest.mark.parametrize(
    ("address", "node_name", "replaced"),
    [("tcp://third:2380", "c", []), ("tcp://second:2380", "c", [2]), ("tcp://third:2380", "a", [1])],
)
def test_a_new_member_replaces_the_member_with_its_address_or_its_node(address, node_name, replaced):
    roster = {1: MemberRecord(node_names=("a",))}
    assert find_replaced_members(AdmitMember(address, node_name, ""), ADDRESSES, roster) == replaced


def test_the_record_of_the_first_member_in_a_backup_does_not_describe_the_restored_machine():
    config = apply_member_state(ClusterConfig(), MemberState(member=1, members=ADDRESSES, node_name="second"))
    own = MemberRecord(url=format_api_url(config), node_names=("second",))
    assert not has_foreign_record({}, config)
    assert not has_foreign_record({1: own}, config)
    assert has_foreign_record({1: MemberRecord(url="https://first:6443", node_names=("first",)), 2: own}, config)


def test_a_number_is_new_and_has_its_own_share_of_simulated_addresses():
    assert choose_member_number([1, 2], [3]) == 4
    assert choose_member_number([1, 2], [8]) == 11


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"[]",
        b'{"address": "a:1"}',
        b'{"address": "tcp://a:99999"}',
        b'{"address": "tcp://a:1", "nodeName": "a/b"}',
    ],
)
def test_a_malformed_request_is_a_bad_request(body):
    with pytest.raises(StatusError) as refusal:
        parse_admission_request(body)
    assert refusal.value.code == 400


def test_own_settings_win_except_for_the_fixed_settings():
    inherited = {"serviceCIDR": "10.80.0.0/18", "tlsSAN": ["group"], "apiserver": {"anonymous-auth": False}}
    state = MemberState(member=2, members=ADDRESSES, joins=True, settings=inherited, node_name="b")
    config = apply_member_state(ClusterConfig(service_cidr="10.90.0.0/16", tls_names=("own",), nodes=3), state)
    assert (config.service_cidr, config.tls_names) == ("10.80.0.0/18", ("own",))
    assert config.apiserver == {"anonymous-auth": False}
    assert (config.member, config.joins, config.node_name, config.nodes) == (2, True, "b", 1)


@pytest.mark.parametrize(
    ("own", "expected"),
    [
        ({"emulated-version": "1.36"}, {"emulated-version": "1.36", "anonymous-auth": False}),
        ({"max-requests-inflight": 9}, {"emulated-version": "1.35", "max-requests-inflight": 9}),
    ],
)
def test_a_member_has_the_version_of_its_group_unless_it_names_another(own, expected):
    group = {"apiserver": {"emulated-version": "1.35", "anonymous-auth": False}}
    state = MemberState(member=2, members=ADDRESSES, settings=group)
    assert apply_member_state(ClusterConfig(apiserver=own), state).apiserver == expected


def test_founders_on_one_machine_keep_the_loopback_and_others_use_the_latest_address():
    founders = {1: "tcp://127.0.0.1:1", 2: "tcp://127.0.0.1:2"}
    latest = {2: "tcp://first:2", 3: "tcp://moved:2380"}
    assert select_dial_addresses(MemberState(member=1, members=founders, addresses=latest)) == latest | founders
    remote = MemberState(member=3, members=founders | {3: "tcp://third:2380"}, addresses=latest)
    assert select_dial_addresses(remote)[2] == "tcp://first:2"


def test_a_new_member_does_not_get_a_number_that_is_in_the_name_of_a_node():
    roster = {1: MemberRecord(node_names=("node-1-1", "node-3-1", "node-7"))}
    assert choose_member_number([1], list_numbers_in_names(roster)) == 4
