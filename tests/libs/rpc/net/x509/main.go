// Makes certificates of many kinds and writes what Go's crypto/x509 says of each, as etcd asks it:
//
//	cert NUMBER BASE64          each certificate once
//	case NAME|ROOTS|CHAIN|AS A CLIENT|AS A SERVER    numbers, and "ok" or Go's words, without details
//
// Without arguments the named kinds; with a number so many more, put together by chance.
package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"fmt"
	"math/big"
	mrand "math/rand"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

type pair struct {
	cert *x509.Certificate
	key  crypto.Signer
}

type option func(*x509.Certificate)

var (
	day     = 24 * time.Hour
	began   = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	ends    = time.Date(2120, 1, 1, 0, 0, 0, 0, time.UTC)
	serial  = int64(1000)
	known   = map[string]int{}
	keys    = map[string]crypto.Signer{}
	unknown = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 99999, 7}
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func key(kind string) crypto.Signer {
	if made, ok := keys[kind]; ok {
		return made
	}
	var made crypto.Signer
	switch strings.Split(kind, " ")[0] {
	case "rsa1024":
		made = must(rsa.GenerateKey(rand.Reader, 1024))
	case "rsa2048":
		made = must(rsa.GenerateKey(rand.Reader, 2048))
	case "p384":
		made = must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	case "p521":
		made = must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader))
	case "ed25519":
		_, private, err := ed25519.GenerateKey(rand.Reader)
		made = must(private, err)
	default:
		made = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	}
	keys[kind] = made
	return made
}

// sign makes a certificate of the key's kind; by nil it signs itself.
func sign(name, kind string, by *pair, options ...option) *pair {
	serial++
	made := &x509.Certificate{SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name},
		NotBefore: began, NotAfter: ends}
	for _, change := range options {
		change(made)
	}
	own := key(kind)
	parent, signer := made, own
	if by != nil {
		parent, signer = by.cert, by.key
	}
	der := must(x509.CreateCertificate(rand.Reader, made, parent, own.Public(), signer))
	return &pair{must(x509.ParseCertificate(der)), own}
}

func usage(u x509.KeyUsage) option { return func(c *x509.Certificate) { c.KeyUsage = u } }
func extended(u ...x509.ExtKeyUsage) option {
	return func(c *x509.Certificate) { c.ExtKeyUsage = u }
}
func isCA(c *x509.Certificate)    { c.BasicConstraintsValid, c.IsCA = true, true }
func isNoCA(c *x509.Certificate)  { c.BasicConstraintsValid, c.IsCA = true, false }
func expired(c *x509.Certificate) { c.NotAfter = began.Add(day) }
func early(c *x509.Certificate)   { c.NotBefore = ends.Add(-day) }
func sha1(c *x509.Certificate)    { c.SignatureAlgorithm = x509.ECDSAWithSHA1 }
func pathLength(n int) option {
	return func(c *x509.Certificate) { c.MaxPathLen, c.MaxPathLenZero = n, n == 0 }
}
func names(dns ...string) option { return func(c *x509.Certificate) { c.DNSNames = dns } }
func address(text string) option {
	return func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.ParseIP(text)} }
}
func identifier(text string) option {
	return func(c *x509.Certificate) { c.SubjectKeyId = []byte(text) }
}
func permitted(domains ...string) option {
	return func(c *x509.Certificate) { c.PermittedDNSDomains, c.PermittedDNSDomainsCritical = domains, true }
}
func excluded(domains ...string) option {
	return func(c *x509.Certificate) { c.ExcludedDNSDomains = domains }
}
func extra(oid asn1.ObjectIdentifier, critical bool) option {
	return func(c *x509.Certificate) {
		c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: oid, Critical: critical, Value: []byte{5, 0}})
	}
}
func unknownUsage(c *x509.Certificate) { c.UnknownExtKeyUsage = []asn1.ObjectIdentifier{unknown} }

func number(c *x509.Certificate) string {
	n, ok := known[string(c.Raw)]
	if !ok {
		n = len(known)
		known[string(c.Raw)] = n
		fmt.Printf("cert %d %s\n", n, base64.StdEncoding.EncodeToString(c.Raw))
	}
	return strconv.Itoa(n)
}

func numbers(all []*pair) string {
	var out []string
	for _, one := range all {
		out = append(out, number(one.cert))
	}
	return strings.Join(out, ",")
}

func verdict(roots, chain []*pair, use x509.ExtKeyUsage) string {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(),
		KeyUsages: []x509.ExtKeyUsage{use}}
	for _, root := range roots {
		options.Roots.AddCert(root.cert)
	}
	for _, one := range chain[1:] {
		options.Intermediates.AddCert(one.cert)
	}
	_, err := chain[0].cert.Verify(options)
	if err == nil {
		return "ok"
	}
	words, _, _ := strings.Cut(err.Error(), " (possibly because")
	words, _, _ = strings.Cut(words, ": current time")
	words, _, _ = strings.Cut(words, ": DNS name")
	return words
}

func show(name string, roots []*pair, chain ...*pair) {
	rootNumbers, chainNumbers := numbers(roots), numbers(chain)
	fmt.Printf("case %s|%s|%s|%s|%s\n", name, rootNumbers, chainNumbers,
		verdict(roots, chain, x509.ExtKeyUsageClientAuth), verdict(roots, chain, x509.ExtKeyUsageServerAuth))
}

var keyUsages = []struct {
	name string
	use  x509.KeyUsage
}{
	{"no key usage", 0}, {"digitalSignature", x509.KeyUsageDigitalSignature},
	{"keyEncipherment dataEncipherment", x509.KeyUsageKeyEncipherment | x509.KeyUsageDataEncipherment},
	{"keyAgreement", x509.KeyUsageKeyAgreement}, {"keyCertSign", x509.KeyUsageCertSign},
}

var extendedUsages = []struct {
	name string
	use  option
}{
	{"no extended usage", func(*x509.Certificate) {}}, {"clientAuth", extended(x509.ExtKeyUsageClientAuth)},
	{"serverAuth", extended(x509.ExtKeyUsageServerAuth)},
	{"both", extended(x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)},
	{"any", extended(x509.ExtKeyUsageAny)}, {"codeSigning", extended(x509.ExtKeyUsageCodeSigning)},
	{"unknown usage", unknownUsage},
}

func usages() {
	ca := sign("ca", "p256 ca", nil, isCA, usage(x509.KeyUsageCertSign))
	for _, plain := range keyUsages {
		for _, more := range extendedUsages {
			leaf := sign("leaf", "p256 leaf", ca, usage(plain.use), more.use)
			show(plain.name+", "+more.name, []*pair{ca}, leaf)
		}
	}
	for _, more := range extendedUsages {
		root := sign("ca", "p256 ca", nil, isCA, more.use)
		show("authority for "+more.name, []*pair{root}, sign("leaf", "p256 leaf", root))
		middle := sign("middle", "p256 middle", ca, isCA, more.use)
		show("intermediate for "+more.name, []*pair{ca}, sign("leaf", "p256 leaf", middle), middle)
	}
}

func authorities() {
	certSign := usage(x509.KeyUsageCertSign)
	for _, one := range []struct {
		name    string
		options []option
	}{
		{"is none", []option{isNoCA}}, {"says nothing of itself", nil}, {"says only keyCertSign", []option{certSign}},
		{"may not sign", []option{isCA, usage(x509.KeyUsageDigitalSignature)}}, {"is expired", []option{isCA, expired}},
		{"is early", []option{isCA, early}}, {"permits its name", []option{isCA, permitted("example.com")}},
		{"permits other names", []option{isCA, permitted("example.org")}}, {"excludes its name", []option{isCA, excluded("example.com")}},
		{"has an unknown critical extension", []option{isCA, extra(unknown, true)}},
		{"allows no intermediate", []option{isCA, pathLength(0)}}, {"allows one intermediate", []option{isCA, pathLength(1)}},
	} {
		root := sign("ca", "p256 ca", nil, one.options...)
		leaf := sign("leaf", "p256 leaf", root, names("a.example.com"))
		show("authority that "+one.name, []*pair{root}, leaf)
		middle := sign("middle", "p256 middle", root, isCA)
		show("intermediate below an authority that "+one.name, []*pair{root}, sign("leaf", "p256 leaf", middle), middle)
		ca := sign("ca", "p256 ca", nil, isCA)
		middle = sign("middle", "p256 middle", ca, one.options...)
		leaf = sign("leaf", "p256 leaf", middle, names("a.example.com"))
		show("intermediate that "+one.name, []*pair{ca}, leaf, middle)
		show("intermediate trusted itself that "+one.name, []*pair{middle}, leaf)
	}
}

// renewals: what an operator has in the files while an authority is being replaced.
func renewals() {
	old := sign("ca", "p256 old", nil, isCA, identifier("old"))
	renewed := sign("ca", "p256 new", nil, isCA, identifier("new"))
	again := sign("ca", "p256 old", nil, isCA, identifier("again"))
	ended := sign("ca", "p256 old", nil, isCA, identifier("old"), expired)
	stranger := sign("stranger", "p256 other", nil, isCA)
	byOld, byNew := sign("leaf", "p256 leaf", old), sign("leaf", "p256 leaf", renewed)
	show("old authority first, old leaf", []*pair{old, renewed}, byOld)
	show("new authority first, old leaf", []*pair{renewed, old}, byOld)
	show("old authority first, new leaf", []*pair{old, renewed}, byNew)
	show("new authority alone, old leaf", []*pair{renewed}, byOld)
	show("authority renewed under its key, old leaf", []*pair{again}, byOld)
	show("expired and renewed under one key", []*pair{ended, again}, byOld)
	show("renewed and expired under one key", []*pair{again, ended}, byOld)
	show("authority unknown", []*pair{stranger}, byOld)
	cross := sign("ca", "p256 new", old, isCA)
	show("cross-signed for the old authority", []*pair{old}, byNew, cross)
	show("cross-signed though known", []*pair{renewed}, byNew, cross)
	show("cross-signed, both known", []*pair{old, renewed}, byNew, cross)
	namesake := func(options ...option) *pair { return sign("ca", "p256 leaf", old, options...) }
	show("leaf of its authority's name", []*pair{old}, namesake())
	show("leaf of the name of two authorities", []*pair{renewed, old}, namesake())
	show("leaf of a stranger's name", []*pair{renewed}, namesake())
	show("expired leaf of its authority's name", []*pair{old}, namesake(expired))
	show("leaf of its expired authority's name", []*pair{ended}, sign("ca", "p256 leaf", ended))
	lapsed := sign("middle", "p256 middle", old, isCA, expired)
	middle := sign("middle", "p256 middle", old, isCA)
	leaf := sign("leaf", "p256 leaf", middle)
	show("expired and valid intermediate", []*pair{old}, leaf, lapsed, middle)
	show("intermediate not sent", []*pair{old}, leaf)
	show("intermediate not sent but trusted", []*pair{middle}, leaf)
	show("root sent as well", []*pair{old}, leaf, middle, old)
	show("strangers sent as well", []*pair{old}, leaf, stranger, middle)
}

func leaves() {
	ca := sign("ca", "p256 ca", nil, isCA)
	roots := []*pair{ca}
	show("expired", roots, sign("leaf", "p256 leaf", ca, expired))
	show("not yet valid", roots, sign("leaf", "p256 leaf", ca, early))
	show("unknown critical extension", roots, sign("leaf", "p256 leaf", ca, extra(unknown, true)))
	show("unknown extension", roots, sign("leaf", "p256 leaf", ca, extra(unknown, false)))
	show("authority as a leaf", roots, sign("leaf", "p256 leaf", ca, isCA))
	show("no subject", roots, sign("", "p256 leaf", ca, address("127.0.0.1")))
	own := sign("own", "p256 leaf", nil, names("a.example"))
	show("signed by itself, trusted", []*pair{own}, own)
	show("signed by itself, unknown", roots, own)
	trusted := sign("leaf", "p256 leaf", ca)
	show("trusted itself, not its authority", []*pair{trusted}, trusted)
	impostor := sign("ca", "p256 other", nil, isCA)
	show("signed by another of the authority's name", roots, sign("leaf", "p256 leaf", impostor))
	for _, kind := range []string{"rsa1024", "rsa2048", "p384", "p521", "ed25519"} {
		root := sign("ca", kind+" ca", nil, isCA)
		show(kind, []*pair{root}, sign("leaf", kind+" leaf", root))
	}
	show("signed with SHA-1", roots, sign("leaf", "p256 leaf", ca, sha1))
	show("authority signed with SHA-1", []*pair{sign("ca", "p256 ca", nil, isCA, sha1)}, sign("leaf", "p256 leaf", ca))
}

func pick(options ...option) option { return options[mrand.Intn(len(options))] }
func nothing(*x509.Certificate)     {}

// seldom is one of the options, once in so many times.
func seldom(times int, options ...option) option {
	if mrand.Intn(times) == 0 {
		return pick(options...)
	}
	return nothing
}

// orCA is the name, or seldom the authority's own for whom a root signs.
func orCA(name string, isBelowRoot bool) string {
	if isBelowRoot && mrand.Intn(6) == 0 {
		return "ca"
	}
	return name
}

// chance: a chain of up to three, each with whatever comes.
func chance(n int) {
	authority := func(name, kind string, by *pair) *pair {
		return sign(name, kind, by, isCA, seldom(15, isNoCA), seldom(20, expired, early), seldom(3, usage(x509.KeyUsageCertSign)),
			seldom(15, usage(x509.KeyUsageDigitalSignature)), seldom(3, extendedUsages[mrand.Intn(len(extendedUsages))].use),
			seldom(3, identifier("a"), identifier("b")), seldom(4, pathLimit()),
			seldom(6, permitted("example.com"), excluded("example.com")))
	}
	root, other := authority("ca", "p256 ca", nil), authority("ca", "p256 other", nil)
	by, chain := root, []*pair{}
	for i := mrand.Intn(3); i > 0; i-- {
		by = authority(orCA("middle"+strconv.Itoa(i), by == root), "p256 middle"+strconv.Itoa(i), by)
		chain = append([]*pair{by}, chain...)
	}
	leaf := sign(orCA("leaf", by == root), "p256 leaf", by, seldom(10, expired, early), usage(keyUsages[mrand.Intn(len(keyUsages))].use),
		extendedUsages[mrand.Intn(len(extendedUsages))].use, pick(nothing, names("a.example.com"), names("a.example.org"), address("::1")))
	roots := [][]*pair{{root}, {root}, {other, root}, {root, other}, {other}, {by}}[mrand.Intn(6)]
	mrand.Shuffle(len(chain), func(i, j int) { chain[i], chain[j] = chain[j], chain[i] })
	show("chance "+strconv.Itoa(n), roots, append([]*pair{leaf}, chain...)...)
}

func pathLimit() option { // only an authority may have one
	n := mrand.Intn(2)
	return func(c *x509.Certificate) {
		if c.IsCA {
			pathLength(n)(c)
		}
	}
}

func main() {
	usages()
	authorities()
	renewals()
	leaves()
	if len(os.Args) > 1 {
		for i := 0; i < must(strconv.Atoi(os.Args[1])); i++ {
			chance(i)
		}
	}
}
