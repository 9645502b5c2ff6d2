/** The overviews of service accounts, roles and their bindings. */

import { CLUSTERROLEBINDINGS, ROLEBINDINGS } from "../api/kinds";
import type { Fields, Obj } from "../api/types";
import { renderChips, renderLink, renderList, renderReference, renderSelector } from "../parts/values";
import { type Overviews, POD_USERS, type Relation, defineFields, defineRelations, defineTable } from "./sections";

function listBindingRelations(matches: Relation["matches"]): [Relation, Relation] {
  return [
    { label: "Role bindings", kind: ROLEBINDINGS, matches },
    { label: "Cluster role bindings", kind: CLUSTERROLEBINDINGS, matches },
  ];
}

function bindsAccount(binding: Obj, { metadata }: Obj): boolean {
  return binding["subjects"]?.some(
    ({ kind, name, namespace = binding.metadata.namespace }: Fields) => kind === "ServiceAccount" && name === metadata.name && namespace === metadata.namespace,
  );
}

const ROLE_BINDINGS = listBindingRelations((binding, role, kind) => binding["roleRef"].kind === kind.kind && binding["roleRef"].name === role.metadata.name);
const UNBOUND = "No binding grants this role.";

const Rules = defineTable(
  "Rules",
  (role) =>
    role["rules"]?.map((rule: Fields) => ({
      "API groups": rule.apiGroups?.map((group: string) => group || "core").join(", "),
      Resources: (rule.resources ?? rule.nonResourceURLs)?.join(", "),
      Names: rule.resourceNames?.join(", "),
      Verbs: renderChips(rule.verbs),
    })),
  "This role allows nothing.",
);

const BINDING = [
  defineFields("Binding", (binding) => ({
    Grants: renderReference(binding["roleRef"], binding.metadata.namespace),
    Scope: binding.metadata.namespace ? `The namespace ${binding.metadata.namespace}` : "The whole cluster",
  })),
  defineTable(
    "Subjects",
    (binding) =>
      binding["subjects"]?.map(({ kind, name, namespace = binding.metadata.namespace }: Fields) => ({
        Kind: kind,
        Name: kind === "ServiceAccount" ? renderLink(kind, name, namespace) : name,
        Namespace: kind === "ServiceAccount" && namespace,
      })),
    "This binding has no subjects.",
  ),
];

export const ACCESS_OVERVIEWS: Overviews = {
  ServiceAccount: [
    defineFields("Service account", (account) => {
      const { name, namespace } = account.metadata;
      const renderSecrets = (field: string) => renderList(account[field]?.map((secret: Fields) => renderLink("Secret", secret.name, namespace)));
      return {
        "User name": <code>{`system:serviceaccount:${namespace}:${name}`}</code>,
        "Token mounted": account["automountServiceAccountToken"] === false ? "No" : "Yes",
        Secrets: renderSecrets("secrets"),
        "Pull secrets": renderSecrets("imagePullSecrets"),
      };
    }),
    defineRelations("Bindings", listBindingRelations(bindsAccount), "No cluster role binding, and no role binding in this namespace, names this service account."),
    defineRelations("Used by", POD_USERS, "No pod or workload uses this service account."),
  ],
  Role: [Rules, defineRelations("Granted by", [ROLE_BINDINGS[0]], UNBOUND)],
  ClusterRole: [
    Rules,
    defineFields("Aggregation", (role) => ({ "Includes roles with": renderList(role["aggregationRule"]?.clusterRoleSelectors?.map(renderSelector), "lines") })),
    defineRelations("Granted by", ROLE_BINDINGS, UNBOUND),
  ],
  RoleBinding: BINDING,
  ClusterRoleBinding: BINDING,
};
