using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Node.Transport;

/// <summary>Closes open connections whose certificate authority is no longer trusted, or whose certificate has been revoked.</summary>
/// <remarks>
/// It does not repeat the whole verification. A failed DNS lookup or an unreadable file would then close all connections of a healthy cluster.
/// </remarks>
internal sealed class ConnectionTrustMonitor
{
    /// <summary>How often the owner calls <see cref="CloseUntrustedConnections"/>.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<VerifiedCertificateChain, Action<string>> _closeActions = [];

    /// <summary>Starts to monitor a connection.</summary>
    /// <param name="verifiedChain">Why its peer was trusted.</param>
    /// <param name="close">Closes the connection with a reason. It is called at most once, on any thread.</param>
    public void StartMonitoring(VerifiedCertificateChain verifiedChain, Action<string> close) => _closeActions[verifiedChain] = close;

    public void StopMonitoring(VerifiedCertificateChain verifiedChain) => _closeActions.TryRemove(verifiedChain, out _);

    /// <summary>Closes the connections that the current settings no longer admit.</summary>
    /// <param name="inboundRoots">The certificates that are trusted for incoming connections.</param>
    /// <param name="outboundRoots">The certificates that are trusted for outgoing connections.</param>
    /// <param name="policy">Knows the revoked certificates.</param>
    public void CloseUntrustedConnections(X509Certificate2Collection inboundRoots, X509Certificate2Collection outboundRoots, TlsPolicy policy)
    {
        VerifiedCertificateChain[] openConnectionChains = [.. _closeActions.Keys];
        foreach (VerifiedCertificateChain verifiedChain in openConnectionChains.Where(
            item => item.TrustAnchor is { } anchor && !ContainsCertificate(item.IsOutbound ? outboundRoots : inboundRoots, anchor)))
            CloseConnection(verifiedChain, "its certificate authority is no longer trusted");
        // This comes last, because it throws if the revocation list is unreadable.
        foreach (RevocableCertificate revoked in
            policy.FindRevoked?.Invoke(openConnectionChains.SelectMany(static item => item.Certificates).Distinct()) ?? [])
        {
            foreach (VerifiedCertificateChain verifiedChain in openConnectionChains.Where(item => item.Certificates.Contains(revoked)))
                CloseConnection(verifiedChain, $"certificate serial {revoked.SerialNumber} revoked");
        }
    }

    private void CloseConnection(VerifiedCertificateChain verifiedChain, string reason)
    {
        if (_closeActions.TryRemove(verifiedChain, out Action<string>? close))
            close(reason);
    }

    private static bool ContainsCertificate(X509Certificate2Collection trustedCertificates, byte[] certificate) =>
        trustedCertificates.Any(item => item.RawDataMemory.Span.SequenceEqual(certificate));

    /// <summary>What the verification of one connection relied on. It copies from the chain, which is disposed of after the handshake.</summary>
    internal sealed class VerifiedCertificateChain(X509Chain chain, bool wasDialed, bool requiresTrustAnchor)
    {
        public bool IsOutbound => wasDialed;

        /// <summary>The trusted certificate at which the chain was accepted, or null if any issuer is accepted.</summary>
        public byte[]? TrustAnchor { get; } = chain.ChainElements.Select(static element => element.Certificate.RawData)
            .FirstOrDefault(certificate => requiresTrustAnchor && ContainsCertificate(chain.ChainPolicy.CustomTrustStore, certificate));

        /// <summary>The certificates that a revocation list can contain.</summary>
        public RevocableCertificate[] Certificates { get; } =
            RevocableCertificate.ListChain([.. chain.ChainElements.Select(static element => element.Certificate)]);
    }
}
