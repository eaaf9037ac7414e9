using System.Net;

namespace RaftKv.Tests.Support;

/// <summary>The response to one HTTP request to a port on loopback.</summary>
internal sealed record HttpCall(HttpStatusCode Status, string Body, string? AllowedOrigin)
{
    /// <summary>Sends the body as <c>text/plain</c>, for which a browser makes no preflight request.</summary>
    public static Task<HttpCall> PostAsync(int port, string call, string body, params (string Name, string Value)[] headers) =>
        SendAsync(HttpMethod.Post, port, $"/v3/{call}", body, headers);

    public static Task<HttpCall> GetAsync(int port, string path, params (string Name, string Value)[] headers) =>
        SendAsync(HttpMethod.Get, port, path, null, headers);

    public static async Task<HttpCall> SendAsync(HttpMethod method, int port, string path, string? body, params (string Name, string Value)[] headers)
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Until.WaitLimit };
        using HttpRequestMessage request = new(method, $"http://127.0.0.1:{port}{path}") { Content = body is null ? null : new StringContent(body) };
        foreach ((string name, string value) in headers)
            request.Headers.TryAddWithoutValidation(name, value);
        using HttpResponseMessage response = await http.SendAsync(request);
        return new HttpCall(
            response.StatusCode, await response.Content.ReadAsStringAsync(),
            response.Headers.TryGetValues("Access-Control-Allow-Origin", out IEnumerable<string>? origins) ? origins.Single() : null);
    }
}
