/** The building blocks of an overview. Each `define` function turns a declaration into a section. */

import { type ComponentChildren, Fragment, type FunctionComponent } from "preact";
import { useFeed } from "../api/feed";
import { CRONJOBS, DAEMONSETS, DEPLOYMENTS, type Kind, PODS, STATEFULSETS, pathOf } from "../api/kinds";
import type { Obj } from "../api/types";
import { refersTo } from "../model/pods";
import { Link, Loading, Refusal } from "../parts/common";
import { PodTable, type Subject } from "../parts/pods";
import { renderList } from "../parts/values";
import { objectAddress } from "../router";

export type Section = FunctionComponent<Subject>;
export type Overviews = Record<string, Section[]>;

/** Longer tables of related objects continue behind a button, so that the sections below stay in reach. */
export const MAX_ROWS = 10;

export function Panel({ title, isWide, children }: { title: string; isWide?: boolean; children: ComponentChildren }) {
  return (
    <section class={isWide ? "panel full" : "panel"} aria-label={title}>
      <h2>{title}</h2>
      {children}
    </section>
  );
}

export type Row = [label: string, value: ComponentChildren];

function keepPresent(rows: Row[]): Row[] {
  return rows.filter(([, value]) => value || value === 0);
}

/** Labels with their values. Rows without a value are omitted. */
export function Details({ rows }: { rows: Row[] }) {
  return (
    <dl class="details">
      {keepPresent(rows).map(([label, value]) => (
        <Fragment key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </Fragment>
      ))}
    </dl>
  );
}

/** Define a section of labelled values. The section is omitted if it has no value. */
export function defineFields(title: string, read: (item: Obj, kind: Kind) => Record<string, ComponentChildren>): Section {
  return ({ item, kind }) => {
    const rows = keepPresent(Object.entries(read(item, kind)));
    return rows.length ? (
      <Panel title={title}>
        <Details rows={rows} />
      </Panel>
    ) : null;
  };
}

type Cells = Record<string, ComponentChildren>;

/** A table whose column titles are the keys of the rows. Columns without any value are omitted. */
export function Table({ label, rows }: { label: string; rows: Cells[] }) {
  const titles = Object.keys(rows[0] ?? {}).filter((title) => rows.some((row) => row[title] || row[title] === 0));
  return (
    <div class="grid" tabIndex={0}>
      <table class="wrapping" aria-label={label}>
        <thead>
          <tr>
            {titles.map((title) => (
              <th key={title} scope="col">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
            <tr key={index}>
              {titles.map((title) => (
                <td key={title}>{row[title]}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Define a section with a table. Without rows, the section shows the sentence `empty`, or is omitted if there is none. */
export function defineTable(title: string, read: (item: Obj) => Cells[] | undefined, empty = ""): Section {
  return ({ item }) => {
    const rows = read(item) ?? [];
    return rows.length || empty ? (
      <Panel title={title} isWide>
        {rows.length ? <Table label={title} rows={rows} /> : <p class="quiet">{empty}</p>}
      </Panel>
    ) : null;
  };
}

export interface Relation {
  label: string;
  kind: Kind;
  /** Whether `candidate`, an object of `kind`, is related to the object that the overview shows. */
  matches: (candidate: Obj, item: Obj, itemKind: Kind) => unknown;
  /** The namespace to search, where "" means all namespaces. The default is the namespace of the object. */
  getNamespace?: (item: Obj) => string;
}

/** Define a section that links to the objects that refer to an object. It names the kinds that the user may not list. */
export function defineRelations(title: string, relations: Relation[], empty: string): Section {
  return ({ item, kind: itemKind }) => {
    const feeds = relations.map(({ kind, getNamespace }) => useFeed(pathOf(kind, getNamespace ? getNamespace(item) : item.metadata.namespace))!);
    const rows = relations.map(({ label, kind, matches }, index): Row => {
      const related = feeds[index]!.items.filter((candidate) => matches(candidate, item, itemKind));
      const links = related.map(({ metadata: { namespace, name } }) => {
        const isElsewhere = namespace && namespace !== (itemKind.kind === "Namespace" ? item.metadata.name : item.metadata.namespace);
        return <Link to={objectAddress(kind, namespace, name)}>{isElsewhere ? `${namespace}/${name}` : name}</Link>;
      });
      return [label, renderList(links)];
    });
    const isEmpty = !keepPresent(rows).length && feeds.every((feed) => feed.state !== "refused");
    return (
      <Panel title={title}>
        <Details rows={rows} />
        {isEmpty && (feeds.some((feed) => feed.waiting) ? <Loading /> : <p class="quiet">{empty}</p>)}
        <Refusal feeds={feeds} />
      </Panel>
    );
  };
}

export const WORKLOAD_KINDS = [DEPLOYMENTS, STATEFULSETS, DAEMONSETS, CRONJOBS].map((kind) => ({ label: `${kind.kind}s`, kind }));

/** The workloads and pods that use a ConfigMap, a Secret, a claim or a service account. */
export const POD_USERS: Relation[] = [...WORKLOAD_KINDS, { label: "Pods", kind: PODS }].map((entry) => ({
  ...entry,
  matches: (candidate, item, kind) => refersTo(candidate, kind.kind, item.metadata.name),
}));

export function isOwnedBy(candidate: Obj, owner: Obj): boolean {
  return candidate.metadata.ownerReferences?.some((reference) => reference.uid === owner.metadata.uid) ?? false;
}

export function Pods(subject: Subject) {
  return (
    <Panel title="Pods" isWide>
      <PodTable {...subject} limit={MAX_ROWS} />
    </Panel>
  );
}
