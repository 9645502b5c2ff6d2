"""The file of ``--token-auth-file``."""

import pytest

from orchestrator.apiserver.authentication.static_tokens import load_static_tokens
from orchestrator.client.protocol import Identity
from tests.oracle.cases import Case
from tests.oracle.podium import serve_podium
from tests.oracle.record import ApiServerClient


async def test_a_row_has_a_token_a_user_a_uid_and_groups(tmp_path):
    (tmp_path / "tokens.csv").write_text('one,jane,7,"dev,ops"\n\ntwo,joe,8\n,nobody,9\n')
    reader = load_static_tokens(tmp_path / "tokens.csv")
    assert await reader.authenticate("one") == Identity("jane", ("dev", "ops", "system:authenticated"), "7")
    assert await reader.authenticate("two") == Identity("joe", ("system:authenticated",), "8")
    assert await reader.authenticate("") is None


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
async def test_a_byte_order_mark_is_no_part_of_the_first_token(tmp_path, encoding):
    (tmp_path / "tokens.csv").write_text("first,ann,1\r\n", encoding=encoding)
    assert (await load_static_tokens(tmp_path / "tokens.csv").authenticate("first")).user == "ann"


def test_a_short_row_is_refused_without_quoting_its_token(tmp_path):
    (tmp_path / "tokens.csv").write_text("hunter2,jane\n")
    with pytest.raises(ValueError, match="line 1: expected a token, a user name and a UID") as error:
        load_static_tokens(tmp_path / "tokens.csv")
    assert "hunter2" not in str(error.value)


@pytest.mark.slow
@pytest.mark.real_loop
def test_the_server_accepts_only_the_tokens_of_the_file(tmp_path):
    (tmp_path / "tokens.csv").write_text("right,jane,7,system:masters\n")
    codes = []
    with serve_podium(tmp_path, flags={"token-auth-file": str(tmp_path / "tokens.csv")}) as admin:
        for token in ("right", "wrong"):
            client = ApiServerClient(admin.url, token)
            codes.append(client.send(Case("", "GET", "/api/v1/namespaces"))["code"])
            client.close()
    assert codes == [200, 401]
