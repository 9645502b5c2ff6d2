import { useState } from "preact/hooks";
import { loginWithToken, sessionProblem } from "../api/http";
import { useStore } from "../api/store";
import { Button } from "../parts/button";
import { Problem, messageOf } from "../parts/common";

export function Login() {
  const [token, setToken] = useState("");
  const error = useStore(sessionProblem);
  const [isBusy, setBusy] = useState(false);
  const submit = async (event: Event) => {
    event.preventDefault();
    setBusy(true);
    await loginWithToken(token.trim()).catch((refusal: unknown) => sessionProblem.set(messageOf(refusal)));
    setBusy(false);
  };
  return (
    <main class="login">
      <h1>Podium</h1>
      <p>
        Run <code>podium ui</code> in a terminal: it opens this page as the user of your kubeconfig.
      </p>
      <Problem text={error} />
      <form onSubmit={(event) => void submit(event)}>
        <label>
          Or paste a bearer token, as <code>kubectl create token NAME</code> prints it
          <input type="password" autocomplete="off" required value={token} onInput={(event) => setToken(event.currentTarget.value)} />
        </label>
        <Button kind="primary" isSubmit isBusy={isBusy}>
          Log in
        </Button>
      </form>
    </main>
  );
}
