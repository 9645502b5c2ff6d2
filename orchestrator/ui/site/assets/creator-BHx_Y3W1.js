import{A as e,D as t,H as n,I as r,J as i,K as a,M,N,U as h,V,b as u,c,d,f,l,p,v,y}from"./index-BMS9tC31.js";import{n as g,p as _,u as b,v as x}from"./text-4lQ-CwR9.js";import{t as S}from"./completion-BDPLDtNU.js";var C=25,w=200;async function T({apiVersion:t,kind:n}){let[r=``,i=``]=t.split(`/`).reverse(),a=async()=>(await M()).find(e=>e.kind===n&&e.group===i),N=await a();if(!(N||=(e(),await a())))throw Error(`The server has no kind ${n} in ${t}.`);return{...N,version:encodeURIComponent(r)}}async function E(t){for(let e=0;e<C&&!(await h(t).catch(()=>null))?.status?.conditions?.some(({type:e,status:t})=>e===`Established`&&t===`True`);e+=1)await new Promise(e=>setTimeout(e,w));e()}function D({path:e,item:t}){return h(e).then(({metadata:e})=>e.uid!==t.metadata.uid||!!e.deletionTimestamp,({code:e})=>e===404)}async function O(e,t){let n={manifest:e,namespace:t,state:`refused`,warnings:[]},r=!1;try{let t=await T(e);t.namespaced||(n.namespace=``),r=!0;let i=await h(`${N(t,n.namespace)}?${b}`,{method:`POST`,body:e.json,warnings:n.warnings}),a=N(t,n.namespace,i.metadata.name);return e.kind===`CustomResourceDefinition`&&await E(a),{...n,state:`created`,item:i,path:a}}catch(e){return{...n,state:r&&V(e)?`unknown`:`refused`,error:e.message}}}async function*k(e,t,i){let a=[...i],M=!0;for(let N of e){let e=N.namespace||t,h=a.findIndex(t=>t.manifest.json===N.json&&[``,e].includes(t.namespace)),[V]=h<0?[]:a.splice(h,1),u;V&&M&&await D(V)&&i.delete(V),V&&i.has(V)?u={...V,manifest:N}:M?(u=await O(N,e),u.item&&i.add(u)):u={manifest:N,namespace:e,state:`refused`,warnings:[],error:`It was not sent, because the server does not answer.`},yield u,M&&(u.state===`unknown`||n.value)&&(M=await r().then(()=>!0,()=>!1))}}var A={Deployment:`apiVersion: apps/v1
kind: Deployment
metadata:
  name: hello
spec:
  replicas: 2
  selector:
    matchLabels:
      app: hello
  template:
    metadata:
      labels:
        app: hello
    spec:
      containers:
        - name: web
          image: podium/web
          ports:
            - containerPort: 8080
`,Service:`apiVersion: v1
kind: Service
metadata:
  name: hello
spec:
  selector:
    app: hello
  ports:
    - port: 80
      targetPort: 8080
`,Ingress:`apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: hello
spec:
  rules:
    - host: hello.localhost
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: hello
                port:
                  number: 80
`,CronJob:`apiVersion: batch/v1
kind: CronJob
metadata:
  name: hello
spec:
  schedule: "*/5 * * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: main
              image: podium/sh
              command: [sh, -c, date]
`,ConfigMap:`apiVersion: v1
kind: ConfigMap
metadata:
  name: hello
data:
  greeting: Hello
`},j=Object.values(A)[0],o=`---
`,s=3145728;async function P(e){if(e.size>s)throw Error(`${e.name} is larger than 3 MiB. Apply it with podium apply -f.`);let t=new Uint8Array(await e.arrayBuffer()),n=t[0]===255&&t[1]===254?`utf-16le`:t[0]===254&&t[1]===255?`utf-16be`:`utf-8`;try{return new TextDecoder(n,{fatal:!0}).decode(t)}catch{throw Error(`${e.name} is not text in UTF-8 or UTF-16.`)}}var F=e=>e.replace(/\r\n?/g,`
`).replace(/(?<!\n)$/,`
`);function I(e,t){return`
${o}${F(e)}${o}`.indexOf(`
${o}${t.text}${o}`)}function L(e,t){let n=I(e,t);return n<0?e:(e.slice(0,n)+`${F(e)}${o}`.slice(n+t.text.length+4)).slice(0,-4)}function R(e,t,n){let[r,i]=[I(e,t),e.split(`
`,n-1).reduce((e,{length:t})=>e+t+1,0)];return r>=0&&r<=i&&i<r+t.text.length}function z({manifest:{apiVersion:e,kind:t,name:n,line:r},namespace:i,state:a,item:M,warnings:N,error:h}){let V=i&&` in ${i}`,d=`${t} ${n}${V} (line ${r})`;return u(`div`,{children:[M?u(`p`,{children:[u(`span`,{class:`settled`,children:`Created`}),` `,c({apiVersion:e,kind:t,name:M.metadata.name},i),V]}):u(v,{text:a===`unknown`?`${d}: the result is unknown. ${h}`:`${d} was not created: ${h}`}),l(N)]})}function B({namespace:e}){let n=a(e);n.current=e;let[r,M]=i([]),[N,h]=i(0),[V,c]=i([]),[l,b]=i(``),C=a(null),{restored:w,keep:T}=d(`new objects`),E=a(w?.context??{insertions:[{text:F(j),isReplaceable:!0}],created:new Set}).current,D=()=>C.current.state.doc.toString(),O=e=>T(E.insertions.filter(e=>e.isReplaceable).reduce(L,e).trim()?e:null,E),s=(e,t=[])=>{let n=E.insertions.filter(n=>!t.includes(n)&&(n.isReplaceable||n.text===e.text)),r=n.reduce(L,D()),i=r.trim()?F(r)+o:``;E.insertions=[...E.insertions.filter(e=>!n.includes(e)),e],C.current.dispatch({changes:{from:0,to:C.current.state.doc.length,insert:i+e.text},selection:{anchor:i.length},scrollIntoView:!0})},B=async e=>{let[t,n,r]=[[...e.files??[]],[],[]];e.value=``;let i=async e=>{let t=await P(e),i=await _(t).catch(t=>void r.push(`${e.name}: ${y(t)}`));n.push({text:F(i??t),file:e.name,isReplaceable:!i}),s(n.at(-1),n)};for(let e of t)await i(e).catch(e=>r.push(y(e)));b(r.join(`
`)),c(E.insertions.filter(e=>!n.includes(e)&&n.some(({file:t})=>t===e.file)&&I(D(),e)>=0))},m=e=>{E.insertions=E.insertions.filter(t=>t!==e),c(V.filter(t=>t!==e)),C.current.dispatch({changes:{from:0,to:C.current.state.doc.length,insert:L(D(),e)}})},H=async()=>{b(``),M([]),c([]);let[t,n]=[D(),[]],r=await x(t);h(r.length);for await(let i of k(r,e,E.created)){n.push(i),M([...n]);let e=i.state===`refused`&&E.insertions.find(e=>R(t,e,i.manifest.line));e&&(e.isReplaceable=!0)}n.some(({item:e})=>!e)||(E.created.clear(),E.insertions=[{text:F(t),isReplaceable:!0},...E.insertions.filter(e=>I(t,e)<0)],O(D()))};return u(`section`,{"aria-label":`New objects`,children:[u(`div`,{class:`row`,children:[u(f,{kind:`primary`,run:()=>H().catch(e=>b(y(e))),children:`Create`}),u(`select`,{"aria-label":`Example`,onChange:e=>s({text:F(A[e.currentTarget.value]),isReplaceable:!0}),children:Object.keys(A).map(e=>u(`option`,{value:e,children:[`Example: `,e]},e))}),u(`label`,{children:[`Upload`,` `,u(`input`,{type:`file`,multiple:!0,accept:`.yaml,.yml,.json`,onChange:e=>void B(e.currentTarget)})]})]}),V.map(e=>u(`p`,{class:`row refusal`,children:[`The text also has the `,e.file,` that you uploaded before.`,u(p,{onClick:()=>m(e),children:[`Remove the earlier `,e.file]})]})),u(`div`,{role:`status`,children:[N>1&&r.length>0&&u(`p`,{children:r.length<N?`Creating ${t(N,`object`)}…`:`${r.filter(({item:e})=>e).length} of ${t(N,`object`)} created`}),r.map(e=>u(z,{...e}))]}),u(v,{text:l}),u(g,{value:w?.text??j,extensions:[S(()=>n.current)],onMake:e=>C.current=e,onChange:O})]})}export{B as default};