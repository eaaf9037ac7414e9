using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftKv.Etcd.Clients;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Clusters;

/// <summary>Collects the doctor's facts over HTTP/1.1, because a server accepts no gRPC connection until it has caught up with a leader.</summary>
internal static class StartingServerClient
{
    private const int ResponseBytesMax = 16 << 20;

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(15);

    /// <summary>Returns the facts as JSON, or null if no server that provides them responds.</summary>
    /// <exception cref="RaftKvException">The server refused the request.</exception>
    public static async Task<string?> TryCollectFactsAsync(string url, EtcdCredentials credentials, CancellationToken cancellationToken)
    {
        try
        {
            SslClientAuthenticationOptions tlsOptions =
                CertificateUtilities.CreateClientTlsOptions(credentials.TrustedRootsFile, credentials.CertificateFile, credentials.KeyFile);
            using SocketsHttpHandler handler =
                new() { UseProxy = false, AllowAutoRedirect = false, ConnectTimeout = ConnectTimeout, SslOptions = tlsOptions };
            using HttpClient http = new(handler) { Timeout = RequestTimeout, MaxResponseContentBufferSize = ResponseBytesMax };
            using HttpResponseMessage response =
                await http.PostAsync(new Uri($"{url}/v3/raftkv/facts"), content: null, cancellationToken).ConfigureAwait(false);
            JsonObject? body = JsonNode.Parse(await response.Content.ReadAsStringAsync(cancellationToken).ConfigureAwait(false)) as JsonObject;
            if (response.IsSuccessStatusCode)
                return body?["json"]?.ToString();
            if (response.StatusCode == HttpStatusCode.NotFound || body?["message"] is not { } message)
                return null;
            string advice = response.StatusCode == HttpStatusCode.ServiceUnavailable
                ? ""
                : " Without a leader, a server cannot check a password. Use root's client certificate, or read the server's log.";
            throw new RaftKvException($"{url} serves no calls, and provides no facts: {message}.{advice}", WriteOutcome.NotApplied);
        }
        catch (Exception e) when (e is HttpRequestException or JsonException or IOException or UnauthorizedAccessException or CryptographicException
            || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // The caller reports the failure of its status query, which has the same cause.
            return null;
        }
    }
}
