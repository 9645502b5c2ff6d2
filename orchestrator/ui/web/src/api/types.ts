/** The parts of Kubernetes' objects that the page reads. */

export interface Owner {
  apiVersion: string;
  kind: string;
  name: string;
  uid: string;
  controller?: boolean;
}

export interface Meta {
  name: string;
  namespace?: string;
  uid?: string;
  resourceVersion?: string;
  creationTimestamp?: string;
  deletionTimestamp?: string;
  generation?: number;
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  ownerReferences?: Owner[];
  finalizers?: string[];
  managedFields?: unknown[];
}

export interface Condition {
  type: string;
  status: string;
  reason?: string;
  message?: string;
  lastTransitionTime?: string;
}

/** A part of an object, such as a container or a port. */
export type Fields = Record<string, any>;

/** An object of any kind. Each screen knows the fields of the kinds that it shows. */
export interface Obj {
  apiVersion?: string;
  kind?: string;
  metadata: Meta;
  // eslint-disable-next-line
  spec?: any;
  // eslint-disable-next-line
  status?: any;
  // eslint-disable-next-line
  [field: string]: any;
}

export interface ListOf<T> {
  metadata: { resourceVersion?: string; continue?: string; remainingItemCount?: number };
  items: T[] | null;
}

export interface Column {
  name: string;
  type: string;
  priority: number;
  description?: string;
}

export interface Table {
  metadata: { resourceVersion?: string; continue?: string; remainingItemCount?: number };
  columnDefinitions: Column[];
  rows: { cells: unknown[]; object: { metadata: Meta } }[] | null;
}
