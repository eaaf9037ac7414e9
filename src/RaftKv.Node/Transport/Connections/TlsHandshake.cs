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
/// ID. Members with a secret and no certificates use <see cref="SelfSignedTlsHandshake"/>.
/// </summary>
[SuppressMessage("Security", "CA5359", Justification = "The callback keeps its verdict, and Authenticate refuses by it.")]
internal sealed class TlsHandshake(TcpTransportOptions options)
{
    private const byte TlsHandshakeRecordType = 22;

    // On a platform without TLS 1.3, requesting it fails every connection. Members still negotiate TLS 1.3 if both support it.
    private static readonly SslProtocols _protocols =
        OperatingSystem.IsMacOS() || (OperatingSystem.IsWindows() && !OperatingSystem.IsWindowsVersionAtLeast(10, 0, 20348))
            ? SslProtocols.Tls12
            : SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <summary>Whether TLS is possible, which requires certificates or a secret.</summary>
    public bool HasCredentials => options.Certificates is not null || options.SharedSecret is not null;

    /// <summary>Whether an address must not be dialed without TLS.</summary>
    public bool IsTlsRequiredFor(EndPoint address) => options.Certificates?.RequiresTlsTo(address) ?? options.RequiresSelfSignedTls;

    /// <summary>Secures an accepted connection if it begins with a TLS handshake. Returns the reason to reject it, or null.</summary>
    public HandshakeRefusal? SecureInbound(PeerConnection connection, EndPoint listener)
    {
        if (!HasCredentials)
            return null;
        byte? firstByte = connection.Peek();
        if (firstByte != TlsHandshakeRecordType)
        {
            bool isTlsRequired = options.Certificates?.RequiresTlsAt(listener) ?? options.RequiresSelfSignedTls;
            return !isTlsRequired ? null
                : firstByte is null ? HandshakeRefusal.Of(FrameReadStatus.NeedMore)
                : new HandshakeRefusal("it does not speak TLS", HandshakeRefusalCode.TlsRequired);
        }
        if (options.Certificates is not { } source)
            return TryHandshake(() => SelfSignedTlsHandshake.AuthenticateAsServer(connection, _protocols));
        if (TryLoadCertificates(source.Current, out string? certificateError) is not var (context, policy, acceptsMissingMemberUri))
            return HandshakeRefusal.Of(certificateError);
        CertificateValidator validator = new(source, connection.RemoteAddress, wasDialed: false);
        SslServerAuthenticationOptions tlsOptions = new()
        {
            ServerCertificateContext = context,
            ClientCertificateRequired = true,
            EnabledSslProtocols = ProtocolsOrDefault(source.Policy),
            CipherSuitesPolicy = source.Policy.CipherSuites,
            AllowRenegotiation = false,
            CertificateChainPolicy = policy,
            RemoteCertificateValidationCallback = validator.Validate,
            AllowTlsResume = false,
        };
        return Authenticate(connection, validator, acceptsMissingMemberUri, stream => stream.AuthenticateAsServer(tlsOptions));
    }

    /// <summary>Secures an outgoing connection to a given member, or to any member. Returns why that failed, or null.</summary>
    public HandshakeRefusal? SecureOutbound(PeerConnection connection, NodeId peer, EndPoint address)
    {
        if (options.Certificates is not { } source)
            return TryHandshake(() => SelfSignedTlsHandshake.AuthenticateAsClient(connection, _protocols));
        if (TryLoadCertificates(source.CurrentForDialing, out string? certificateError) is not var (context, policy, acceptsMissingMemberUri))
            return HandshakeRefusal.Of(certificateError);
        CertificateValidator validator = new(source, address, wasDialed: true);
        SslClientAuthenticationOptions tlsOptions = new()
        {
            ClientCertificateContext = context,
            EnabledSslProtocols = ProtocolsOrDefault(source.Policy),
            CipherSuitesPolicy = source.Policy.CipherSuites,
            AllowRenegotiation = false,
            CertificateChainPolicy = policy,
            RemoteCertificateValidationCallback = validator.Validate,
            AllowTlsResume = false,
        };
        HandshakeRefusal? refusal = Authenticate(connection, validator, acceptsMissingMemberUri, stream => stream.AuthenticateAsClient(tlsOptions));
        return refusal ?? HandshakeRefusal.Of(ValidateCertificateUris(connection, options, peer));
    }

    /// <summary>
    /// Returns why a certificate does not identify a member, or null if it does or there is no TLS. If no specific member is expected, any member of
    /// the cluster is accepted.
    /// </summary>
    public static string? ValidateCertificateUris(PeerConnection connection, TcpTransportOptions options, NodeId member)
    {
        string clusterId = options.ClusterId;
        if (connection.PeerCertificateUris is not { } certificateUris || certificateUris.Contains(TransportCertificates.UriOf(clusterId, member)))
            return null;
        string certificateUrisText = certificateUris.Count == 0 ? "no member" : string.Join(" and ", certificateUris);
        if (member == NodeId.None || options.DiscoveryHandler is not null)
        {
            string clusterUri = TransportCertificates.UriOfCluster(clusterId);
            return certificateUris.Any(name => name.StartsWith(clusterUri, StringComparison.Ordinal))
                ? null
                : $"its certificate names {certificateUrisText}, not a member of {clusterUri}";
        }
        return $"its certificate names {certificateUrisText}, not {TransportCertificates.UriOf(clusterId, member)}";
    }

    private static SslProtocols ProtocolsOrDefault(TlsPolicy policy) => policy.Protocols == SslProtocols.None ? _protocols : policy.Protocols;

    private HandshakeRefusal? Authenticate(
        PeerConnection connection, CertificateValidator validator, bool acceptsMissingMemberUri, Action<SslStream> authenticate)
    {
        SslStream stream = connection.BeginTls();
        HandshakeRefusal? failure = TryHandshake(() => authenticate(stream));
        if ((failure ?? HandshakeRefusal.Of(validator.RejectionReason)) is { } refusal)
            return refusal;
        List<string> certificateUris = ReadSubjectAltUris(stream.RemoteCertificate);
        connection.PeerCertificateUris = certificateUris.Count == 0 && acceptsMissingMemberUri ? null : certificateUris;
        connection.PeerCertificateSubject = stream.RemoteCertificate?.Subject;
        ConnectionTrustMonitor.VerifiedCertificateChain verifiedChain = validator.VerifiedChain!;
        connection.OnDisposed = () => options.ConnectionTrustMonitor.StopMonitoring(verifiedChain);
        options.ConnectionTrustMonitor.StartMonitoring(verifiedChain, connection.Close);
        return null;
    }

    private static HandshakeRefusal? TryHandshake(Action handshake)
    {
        try
        {
            handshake();
            return null;
        }
        catch (AuthenticationException e)
        {
            return new HandshakeRefusal($"the TLS handshake failed: {e.InnerException?.Message ?? e.Message}", HandshakeRefusalCode.TlsFailed);
        }
    }

    // Returns this member's certificate and trust policy, or null with a reason.
    private (SslStreamCertificateContext Context, X509ChainPolicy Policy, bool AcceptsUnnamed)? TryLoadCertificates(
        Func<TransportCertificates> current, out string? reason)
    {
        try
        {
            TransportCertificates certificates = current();
            X509ChainPolicy policy = CertificateUtilities.CreateTrustPolicy(certificates.TrustedRoots);
            policy.VerificationTime = options.Time.GetUtcNow().LocalDateTime;
            reason = null;
            SslStreamCertificateContext context =
                SslStreamCertificateContext.Create(TlsKeyImporter.EnsureUsable(certificates.Certificate), certificates.Intermediates, offline: true);
            return (context, policy, certificates.AcceptsUnnamed);
        }
        catch (Exception e)
        {
            reason = $"this member has no usable certificate: {e.Message}";
            return null;
        }
    }

    // .NET reads host names from this extension, but not URIs.
    private static List<string> ReadSubjectAltUris(X509Certificate? certificate)
    {
        const string SubjectAltNameOid = "2.5.29.17";
        List<string> certificateUris = [];
        if ((certificate as X509Certificate2)?.Extensions[SubjectAltNameOid] is not { } extension)
            return certificateUris;
        Asn1Tag uriTag = new(TagClass.ContextSpecific, 6);
        try
        {
            AsnReader reader = new AsnReader(extension.RawData, AsnEncodingRules.DER).ReadSequence();
            while (reader.HasData)
            {
                if (reader.PeekTag() == uriTag)
                    certificateUris.Add(reader.ReadCharacterString(UniversalTagNumber.IA5String, uriTag));
                else
                    reader.ReadEncodedValue();
            }
        }
        catch (AsnContentException)
        {
            // A malformed extension names no member.
            certificateUris.Clear();
        }
        return certificateUris;
    }

    // The result of checking the peer's certificate. Host names are checked only by a custom policy.
    private sealed class CertificateValidator(ICertificateSource source, EndPoint? address, bool wasDialed)
    {
        public string? RejectionReason { get; private set; } = "its certificate was not verified";

        public ConnectionTrustMonitor.VerifiedCertificateChain? VerifiedChain { get; private set; }

        public bool Validate(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
        {
            RejectionReason = CertificateUtilities.FindTrustError(certificate, chain, source.TrustsAnybody ? SslPolicyErrors.None : errors)
                ?? source.Policy.Refuses?.Invoke(new TlsPeer(chain!, address, wasDialed));
            if (RejectionReason is null)
                VerifiedChain = new ConnectionTrustMonitor.VerifiedCertificateChain(chain!, wasDialed, needsAnchor: !source.TrustsAnybody);
            // On Linux, rejecting here would close the connection without a reason. So let the handshake finish, and then send only the reason.
            return true;
        }
    }
}
