using System.Diagnostics.CodeAnalysis;
using System.Formats.Asn1;
using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Secures a connection with mutual TLS. Each certificate must chain to a trusted root, be currently valid, and name its holder's cluster and member
/// ID. Members with a secret and no certificates use <see cref="SecretTls"/>.
/// </summary>
[SuppressMessage("Security", "CA5359", Justification = "The callback keeps its verdict, and Authenticate refuses by it.")]
internal sealed class TlsHandshake(TcpTransportOptions options)
{
    private const byte HandshakeRecord = 22;

    // On a platform without TLS 1.3, requesting it fails every connection. Members still negotiate TLS 1.3 if both support it.
    private static readonly SslProtocols _protocols =
        OperatingSystem.IsMacOS() || (OperatingSystem.IsWindows() && !OperatingSystem.IsWindowsVersionAtLeast(10, 0, 20348))
            ? SslProtocols.Tls12
            : SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <summary>Whether TLS is possible, which requires certificates or a secret.</summary>
    public bool IsPossible => options.Certificates is not null || options.SharedSecret is not null;

    /// <summary>Whether an address must not be dialed without TLS.</summary>
    public bool IsRequiredTo(EndPoint address) => options.Certificates?.RequiresTlsTo(address) ?? options.EncryptsBySecret;

    /// <summary>Secures an accepted connection if it begins with a TLS handshake. Returns the reason to reject it, or null.</summary>
    public Refusal? Accept(PeerConnection connection, EndPoint listener)
    {
        if (!IsPossible)
            return null;
        byte? first = connection.Peek();
        if (first != HandshakeRecord)
        {
            bool isRequired = options.Certificates?.RequiresTlsAt(listener) ?? options.EncryptsBySecret;
            return !isRequired ? null
                : first is null ? Refusal.Of(FrameStatus.NeedMore)
                : new Refusal("it does not speak TLS", RefusalCode.TlsRequired);
        }
        if (options.Certificates is not { } source)
            return TryHandshake(() => SecretTls.Accept(connection, _protocols));
        if (Certificates(source.Current, out string? unusable) is not var (context, policy, acceptsUnnamed))
            return Refusal.Of(unusable);
        CertificateValidator validator = new(source, connection.Remote, wasDialed: false);
        SslServerAuthenticationOptions tls = new()
        {
            ServerCertificateContext = context,
            ClientCertificateRequired = true,
            EnabledSslProtocols = Protocols(source.Policy),
            CipherSuitesPolicy = source.Policy.CipherSuites,
            AllowRenegotiation = false,
            CertificateChainPolicy = policy,
            RemoteCertificateValidationCallback = validator.Validate,
            AllowTlsResume = false,
        };
        return Authenticate(connection, validator, acceptsUnnamed, stream => stream.AuthenticateAsServer(tls));
    }

    /// <summary>Secures an outgoing connection to a given member, or to any member. Returns why that failed, or null.</summary>
    public Refusal? Connect(PeerConnection connection, NodeId peer, EndPoint address)
    {
        if (options.Certificates is not { } source)
            return TryHandshake(() => SecretTls.Connect(connection, _protocols));
        if (Certificates(source.CurrentForDialing, out string? unusable) is not var (context, policy, acceptsUnnamed))
            return Refusal.Of(unusable);
        CertificateValidator validator = new(source, address, wasDialed: true);
        SslClientAuthenticationOptions tls = new()
        {
            ClientCertificateContext = context,
            EnabledSslProtocols = Protocols(source.Policy),
            CipherSuitesPolicy = source.Policy.CipherSuites,
            AllowRenegotiation = false,
            CertificateChainPolicy = policy,
            RemoteCertificateValidationCallback = validator.Validate,
            AllowTlsResume = false,
        };
        Refusal? refused = Authenticate(connection, validator, acceptsUnnamed, stream => stream.AuthenticateAsClient(tls));
        return refused ?? Refusal.Of(ValidateNames(connection, options, peer));
    }

    /// <summary>
    /// Returns why a certificate does not identify a member, or null if it does or there is no TLS. If no specific member is expected, any member of
    /// the cluster is accepted.
    /// </summary>
    public static string? ValidateNames(PeerConnection connection, TcpTransportOptions options, NodeId member)
    {
        string clusterId = options.ClusterId;
        if (connection.PeerNames is not { } names || names.Contains(TransportCertificates.UriOf(clusterId, member)))
            return null;
        string found = names.Count == 0 ? "no member" : string.Join(" and ", names);
        if (member == NodeId.None || options.Discovery is not null)
        {
            string cluster = TransportCertificates.UriOfCluster(clusterId);
            return names.Any(name => name.StartsWith(cluster, StringComparison.Ordinal))
                ? null
                : $"its certificate names {found}, not a member of {cluster}";
        }
        return $"its certificate names {found}, not {TransportCertificates.UriOf(clusterId, member)}";
    }

    private static SslProtocols Protocols(TlsPolicy policy) => policy.Protocols == SslProtocols.None ? _protocols : policy.Protocols;

    private Refusal? Authenticate(PeerConnection connection, CertificateValidator validator, bool acceptsUnnamed, Action<SslStream> authenticate)
    {
        SslStream stream = connection.BeginTls();
        Refusal? failure = TryHandshake(() => authenticate(stream));
        if ((failure ?? Refusal.Of(validator.Reason)) is { } refused)
            return refused;
        List<string> names = NamesOf(stream.RemoteCertificate);
        connection.PeerNames = names.Count == 0 && acceptsUnnamed ? null : names;
        connection.PeerSubject = stream.RemoteCertificate?.Subject;
        CertificateMonitor.VerifiedChain verified = validator.VerifiedChain!;
        connection.Disposed = () => options.CertificateMonitor.Remove(verified);
        options.CertificateMonitor.Add(verified, connection.Close);
        return null;
    }

    private static Refusal? TryHandshake(Action handshake)
    {
        try
        {
            handshake();
            return null;
        }
        catch (AuthenticationException e)
        {
            return new Refusal($"the TLS handshake failed: {e.InnerException?.Message ?? e.Message}", RefusalCode.TlsFailed);
        }
    }

    // Returns this member's certificate and trust policy, or null with a reason.
    private (SslStreamCertificateContext Context, X509ChainPolicy Policy, bool AcceptsUnnamed)? Certificates(
        Func<TransportCertificates> current, out string? reason)
    {
        try
        {
            TransportCertificates certificates = current();
            X509ChainPolicy policy = CertificateChecks.CreateTrustPolicy(certificates.TrustedRoots);
            policy.VerificationTime = options.Time.GetUtcNow().LocalDateTime;
            reason = null;
            SslStreamCertificateContext context =
                SslStreamCertificateContext.Create(TlsKeys.EnsureUsable(certificates.Certificate), certificates.Intermediates, offline: true);
            return (context, policy, certificates.AcceptsUnnamed);
        }
        catch (Exception e)
        {
            reason = $"this member has no usable certificate: {e.Message}";
            return null;
        }
    }

    // .NET reads host names from this extension, but not URIs.
    private static List<string> NamesOf(X509Certificate? certificate)
    {
        const string AlternativeNames = "2.5.29.17";
        List<string> names = [];
        if ((certificate as X509Certificate2)?.Extensions[AlternativeNames] is not { } extension)
            return names;
        Asn1Tag uri = new(TagClass.ContextSpecific, 6);
        try
        {
            AsnReader reader = new AsnReader(extension.RawData, AsnEncodingRules.DER).ReadSequence();
            while (reader.HasData)
            {
                if (reader.PeekTag() == uri)
                    names.Add(reader.ReadCharacterString(UniversalTagNumber.IA5String, uri));
                else
                    reader.ReadEncodedValue();
            }
        }
        catch (AsnContentException)
        {
            // A malformed extension names no member.
            names.Clear();
        }
        return names;
    }

    // The result of checking the peer's certificate. Host names are checked only by a custom policy.
    private sealed class CertificateValidator(ICertificateSource source, EndPoint? address, bool wasDialed)
    {
        public string? Reason { get; private set; } = "its certificate was not verified";

        public CertificateMonitor.VerifiedChain? VerifiedChain { get; private set; }

        public bool Validate(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
        {
            Reason = CertificateChecks.FindTrustError(certificate, chain, source.TrustsAnybody ? SslPolicyErrors.None : errors)
                ?? source.Policy.Refuses?.Invoke(new TlsPeer(chain!, address, wasDialed));
            if (Reason is null)
                VerifiedChain = new CertificateMonitor.VerifiedChain(chain!, wasDialed, needsAnchor: !source.TrustsAnybody);
            // On Linux, rejecting here would close the connection without a reason. So let the handshake finish, and then send only the reason.
            return true;
        }
    }
}
