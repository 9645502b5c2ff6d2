import{U as e,V as t,b as n,c,d,f,l,v,y}from"./index-CDrJVq-C.js";import{f as o,g,n as i,u}from"./text-BkgM1w0e.js";import{t as p}from"./completion-4t4f7D9w.js";var m={Deployment:`apiVersion: apps/v1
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
`},h=Object.values(m)[0],a=`---
`,_=3145728;async function s(e){if(e.size>_)throw Error(`${e.name} is larger than 3 MiB. Apply it with podium apply -f.`);let t=new Uint8Array(await e.arrayBuffer()),n=t[0]===255&&t[1]===254?`utf-16le`:t[0]===254&&t[1]===255?`utf-16be`:`utf-8`;try{return new TextDecoder(n,{fatal:!0}).decode(t)}catch{throw Error(`${e.name} is not text in UTF-8 or UTF-16.`)}}var r=e=>e.replace(/\r\n?/g,`
`).replace(/(?<!\n)$/,`
`);function b(e,t){return`
${a}${r(e)}${a}`.indexOf(`
${a}${t.text}${a}`)}function x(e,t){let n=b(e,t);return n<0?e:(e.slice(0,n)+`${r(e)}${a}`.slice(n+t.text.length+4)).slice(0,-4)}function S({namespace:_}){let S=t(_);S.current=_;let[C,w]=e([]),[T,E]=e(``),D=t(null),{restored:O,keep:k}=d(`new objects`),A=t(O?.context??{insertions:[{text:r(h),isReplaceable:!0}],completed:new Set}).current,j=()=>D.current.state.doc.toString(),M=e=>k(A.insertions.filter(e=>e.isReplaceable).reduce(x,e).trim()?e:null,A),N=(e,t=[])=>{let n=A.insertions.filter(n=>!t.includes(n)&&(n.isReplaceable||n.file&&n.file===e.file)),c=n.reduce(x,j()),d=c.trim()?r(c)+a:``;A.insertions=[...A.insertions.filter(e=>!n.includes(e)),e],D.current.dispatch({changes:{from:0,to:D.current.state.doc.length,insert:d+e.text},selection:{anchor:d.length},scrollIntoView:!0})},P=async e=>{let[t,n,c]=[[...e.files??[]],[],[]];e.value=``;let d=async e=>{let t=await s(e),d=await o(t).catch(t=>void c.push(`${e.name}: ${y(t)}`));n.push({text:r(d??t),file:e.name,isReplaceable:!d}),N(n.at(-1),n)};for(let e of t)await d(e).catch(e=>c.push(y(e)));E(c.join(`
`))},F=async()=>{E(``),A.completed.size||w([]);let[e,t]=[j(),new Set(A.completed)];for(let n of await g(e)){let c=`${n.namespace||_}/${n.json}`;if(t.has(c))continue;let d=await u(n,_).catch(t=>{let c=e.split(`
`,n.line-1).reduce((e,t)=>e+t.length+1,0);for(let t of A.insertions){let n=b(e,t);t.isReplaceable||=n>=0&&n<=c&&c<n+t.text.length}throw Error(`The ${n.kind} at line ${n.line} was not created: ${y(t)}`)});A.completed.add(c),w(e=>[...e,d])}A.completed.clear(),A.insertions=[{text:r(e),isReplaceable:!0},...A.insertions.filter(t=>b(e,t)<0)],M(j())};return n(`section`,{"aria-label":`New objects`,children:[n(`div`,{class:`row`,children:[n(f,{kind:`primary`,run:()=>F().catch(e=>E(y(e))),children:`Create`}),n(`select`,{"aria-label":`Example`,onChange:e=>N({text:r(m[e.currentTarget.value]),isReplaceable:!0}),children:Object.keys(m).map(e=>n(`option`,{value:e,children:[`Example: `,e]},e))}),n(`label`,{children:[`Upload`,` `,n(`input`,{type:`file`,multiple:!0,accept:`.yaml,.yml,.json`,onChange:e=>void P(e.currentTarget)})]})]}),n(`div`,{role:`status`,children:C.map(({item:{apiVersion:e=``,kind:t=``,metadata:d},warnings:f})=>n(`div`,{children:[n(`p`,{children:[n(`span`,{class:`settled`,children:`Created`}),` `,c({apiVersion:e,kind:t,name:d.name},d.namespace)]}),l(f)]},d.uid))}),n(v,{text:T}),n(i,{value:O?.text??h,extensions:[p(()=>S.current)],onMake:e=>D.current=e,onChange:M})]})}export{S as default};