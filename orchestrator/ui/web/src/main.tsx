import { render } from "preact";
import { login, sessionProblem } from "./api/http";
import { App } from "./app";
import { messageOf } from "./parts/common";
import "./style.css";

/** A link of `podium ui` carries its code behind "#", which browsers never send to a server. */
async function enter(): Promise<void> {
  const code = new URLSearchParams(location.hash.slice(1)).get("login");
  if (!code) return;
  history.replaceState(null, "", location.pathname + location.search);
  try {
    await login(code);
  } catch (problem) {
    sessionProblem.set(messageOf(problem) === "Unauthorized" ? "This link has been used, or is older than a minute. `podium ui` makes a new one." : messageOf(problem));
  }
}

// A link that is pasted into an open tab does not load the page again.
addEventListener("hashchange", () => void enter());
void enter().then(() => render(<App />, document.getElementById("app")!));
