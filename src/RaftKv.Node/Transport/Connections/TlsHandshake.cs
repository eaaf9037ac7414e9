using System.Diagnostics.CodeAnalysis;
using System.Formats.Asn1;
using System.Globalization;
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
    public const byte HandshakeRecordType = 22;

    // On a platform without TLS 1.3, requesting it fails every connection. Members still negotiate TLS 1.3 if both support it.
    private static readonly SslProtocols _defaultProtocols =
        OperatingSystem.IsMacOS() || (OperatingSystem.IsWindows() && !OperatingSystem.IsWindowsVersionAtLeast(10, 0, 20348))
            ? SslProtocols.Tls12
            : SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <summary>Whether TLS is possible, which requires certificates or a secret.</summary>
    public bool HasCredentials => options.Certificates is not null || options.SharedSecret is not null;

    /// <summary>Whether an address must not be dialed without TLS.</summary>
    public bool IsTlsRequiredFor(EndPoint address) => options.SharedSecret is not null || options.Certificates?.RequiresTlsTo(address) == true;

    /// <summary>Secures an accepted connection if it begins with a TLS handshake. Returns the reason to reject it, or null.</summary>
    public HandshakeRefusal? SecureInbound(PeerConnection connection, EndPoint listenAddress)
    {
        if (!HasCredentials)
            return null;
        byte? firstByte = connection.PeekFirstByte();
        if (firstByte != HandshakeRecordType)
        {
            bool isTlsRequired = options.SharedSecret is not null || options.Certificates!.RequiresTlsAt(listenAddress);
            return !isTlsRequired ? null
                : firstByte is null ? HandshakeRefusal.Of(FrameReadStatus.NeedMore)
                : new HandshakeRefusal("it does not speak TLS", HandshakeRefusalCode.TlsRequired);
        }
        if (options.Certificates is not { } certificateSource)
            return TryHandshake(connection, () => SelfSignedTlsHandshake.AuthenticateAsServer(connection, _defaultProtocols));
        if (TryLoadCertificates(
            certificateSource.Current, out string? certificateError) is not var (certificateContext, chainPolicy, acceptsMissingMemberUri))
            return HandshakeRefusal.Of(certificateError);
        CertificateValidator validator = new(certificateSource, connection.RemoteAddress, wasDialed: false);
        SslServerAuthenticationOptions tlsOptions = new()
        {
            ServerCertificateContext = certificateContext,
            ClientCertificateRequired = true,
            EnabledSslProtocols = ProtocolsOrDefault(certificateSource.Policy),
            CipherSuitesPolicy = certificateSource.Policy.CipherSuites,
            AllowRenegotiation = false,
            CertificateChainPolicy = chainPolicy,
            RemoteCertificateValidationCallback = validator.Validate,
            AllowTlsResume = false,
        };
        return Authenticate(connection, validator, acceptsMissingMemberUri, stream => stream.AuthenticateAsServer(tlsOptions));
    }

    /// <summary>Secures an outgoing connection to a given member, or to any member. Returns why that failed, or null.</summary>
    public HandshakeRefusal? SecureOutbound(PeerConnection connection, NodeId peer, EndPoint address)
    {
        // A proxy may route by the server name (SNI). The validation callbacks ignore a mismatch with it.
        string serverName = (address as DnsEndPoint)?.Host.TrimEnd('.') is { } host && IsValidServerName(host) ? host : "";
        if (options.Certificates is not { } certificateSource)
            return TryHandshake(connection, () => SelfSignedTlsHandshake.AuthenticateAsClient(connection, serverName, _defaultProtocols));
        if (TryLoadCertificates(
            certificateSource.CurrentForDialing, out string? certificateError) is not var (certificateContext, chainPolicy, acceptsMissingMemberUri))
            return HandshakeRefusal.Of(certificateError);
        CertificateValidator validator = new(certificateSource, address, wasDialed: true);
        SslClientAuthenticationOptions tlsOptions = new()
        {
            TargetHost = serverName,
            ClientCertificateContext = certificateContext,
            EnabledSslProtocols = ProtocolsOrDefault(certificateSource.Policy),
            CipherSuitesPolicy = certificateSource.Policy.CipherSuites,
            AllowRenegotiation = false,
            CertificateChainPolicy = chainPolicy,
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
            return certificateUris.Any(uri => uri.StartsWith(clusterUri, StringComparison.Ordinal))
                ? null
                : $"its certificate names {certificateUrisText}, not a member of {clusterUri}";
        }
        return $"its certificate names {certificateUrisText}, not {TransportCertificates.UriOf(clusterId, member)}";
    }

    // The address of an IConnectionProvider can be any text, such as a path, and SslStream throws if it cannot encode the name.
    private static bool IsValidServerName(string host)
    {
        try
        {
            return new IdnMapping().GetAscii(host).All(static character => char.IsAsciiLetterOrDigit(character) || character is '.' or '-' or '_');
        }
        catch (ArgumentException)
        {
            return false;
        }
    }

    private static SslProtocols ProtocolsOrDefault(TlsPolicy policy) => policy.Protocols == SslProtocols.None ? _defaultProtocols : policy.Protocols;

    private HandshakeRefusal? Authenticate(
        PeerConnection connection, CertificateValidator validator, bool acceptsMissingMemberUri, Action<SslStream> authenticate)
    {
        SslStream stream = connection.BeginTls();
        HandshakeRefusal? failure = TryHandshake(connection, () => authenticate(stream));
        if (failure is not null)
            return failure;
        if (validator.RejectionReason is { } reason)
        {
            // A member that has only a secret dials without a certificate, and accepts with a self-signed one.
            bool hasOnlySecret = stream.RemoteCertificate is null or { Issuer: SelfSignedTlsHandshake.CertificateName };
            return new HandshakeRefusal(reason, hasOnlySecret ? HandshakeRefusalCode.CertificateMissing : HandshakeRefusalCode.Other);
        }
        List<string> certificateUris = validator.BindingUris;
        connection.PeerCertificateUris = certificateUris.Count == 0 && acceptsMissingMemberUri ? null : certificateUris;
        connection.PeerCertificateSubject = stream.RemoteCertificate?.Subject;
        ConnectionTrustMonitor.VerifiedCertificateChain verifiedChain = validator.VerifiedChain!;
        connection.OnDisposed = () => options.ConnectionTrustMonitor.StopMonitoring(verifiedChain);
        options.ConnectionTrustMonitor.StartMonitoring(verifiedChain, connection.Close);
        return null;
    }

    private static HandshakeRefusal? TryHandshake(PeerConnection connection, Action handshake)
    {
        try
        {
            handshake();
            return null;
        }
        catch (Exception e) when (e is AuthenticationException or IOException && connection.FirstReceivedByte == SharedSecretHandshake.Magic[0])
        {
            // The reply is a refusal of this protocol, whose frames begin with the same byte as the proofs. TLS would only report a corrupt record.
            const string Reason = "the TLS handshake failed: it responded without TLS, so it has neither a shared secret nor certificates";
            return new HandshakeRefusal(Reason, HandshakeRefusalCode.TlsFailed) { IsProtectionMismatch = true };
        }
        catch (AuthenticationException e)
        {
            return new HandshakeRefusal($"the TLS handshake failed: {e.InnerException?.Message ?? e.Message}", HandshakeRefusalCode.TlsFailed);
        }
    }

    // Returns this member's certificate and trust policy, or null with a reason.
    private (SslStreamCertificateContext Context, X509ChainPolicy Policy, bool AcceptsUnnamed)? TryLoadCertificates(
        Func<TransportCertificates> getCertificates, out string? reason)
    {
        try
        {
            TransportCertificates certificates = getCertificates();
            X509ChainPolicy chainPolicy = CertificateUtilities.CreateTrustPolicy(certificates.TrustedRoots);
            chainPolicy.VerificationTime = options.Time.GetUtcNow().LocalDateTime;
            reason = null;
            SslStreamCertificateContext certificateContext =
                SslStreamCertificateContext.Create(TlsKeyImporter.EnsureUsable(certificates.Certificate), certificates.Intermediates, offline: true);
            return (certificateContext, chainPolicy, certificates.AcceptsUnnamed);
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
    private sealed class CertificateValidator(ICertificateSource certificateSource, EndPoint? address, bool wasDialed)
    {
        public string? RejectionReason { get; private set; } = "its certificate was not verified";

        public ConnectionTrustMonitor.VerifiedCertificateChain? VerifiedChain { get; private set; }

        /// <summary>The URIs that limit which members the peer may act as.</summary>
        public List<string> BindingUris { get; private set; } = [];

        public bool Validate(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
        {
            BindingUris = ReadSubjectAltUris(certificate);
            RejectionReason = CertificateUtilities.FindTrustError(certificate, chain, certificateSource.TrustsAnybody ? SslPolicyErrors.None : errors)
                ?? CheckForeignIdentity((X509Certificate2)certificate!)
                ?? certificateSource.Policy.Refuses?.Invoke(new TlsPeer(chain!, address, wasDialed));
            if (RejectionReason is null)
                VerifiedChain = new ConnectionTrustMonitor.VerifiedCertificateChain(
                    chain!, wasDialed, requiresTrustAnchor: !certificateSource.TrustsAnybody);
            // On Linux, rejecting here would close the connection without a reason. So let the handshake finish, and then send only the reason.
            return true;
        }

        // If the policy allows a certificate with only the URIs of other systems, it counts as one without URIs.
        private string? CheckForeignIdentity(X509Certificate2 certificate)
        {
            if (BindingUris.Count == 0 || BindingUris.Exists(TransportCertificates.HasMemberScheme)
                || certificateSource.Policy.RefusesForeignIdentity is not { } refuses)
                return null;
            if (refuses(certificate) is { } reason)
                return $"its certificate names {string.Join(" and ", BindingUris)}, {reason}";
            BindingUris = [];
            return null;
        }
    }
}
