using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Takeover;

/// <summary>Detects members that still run as etcd. Unlike RaftKv, etcd serves HTTP on its peer port.</summary>
internal sealed class EtcdPeerDetector(ICertificateSource? certificates)
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Returns the version of the etcd at a peer URL, or null if no etcd responds.</summary>
    [SuppressMessage("Security", "CA5359", Justification = "Nothing is told to whoever answers, and nothing is believed but that it is an etcd.")]
    public async Task<string?> ProbeEtcdVersionAsync(string peerUrl)
    {
        SslClientAuthenticationOptions tlsOptions = new() { RemoteCertificateValidationCallback = static (_, _, _, _) => true };
        if (certificates?.CurrentForDialing().Certificate is { } certificate)
            tlsOptions.ClientCertificates = new X509CertificateCollection { certificate };
        using SocketsHttpHandler handler = new() { UseProxy = false, ConnectTimeout = ProbeTimeout, SslOptions = tlsOptions };
        using HttpClient client = new(handler) { Timeout = ProbeTimeout };
        try
        {
            using JsonDocument response = JsonDocument.Parse(await client.GetStringAsync(new Uri($"{peerUrl}/version")).ConfigureAwait(false));
            return response.RootElement.TryGetProperty("etcdserver", out JsonElement version) ? version.GetString() : null;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or JsonException or InvalidOperationException)
        {
            return null;        // Nothing is listening, or the listener is not etcd.
        }
    }
}
