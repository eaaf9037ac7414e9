using System.Net.Http.Json;

namespace RaftKv.Tests.Network;

/// <summary>A process of tests/RaftKv.PeersApp on a host.</summary>
internal sealed record Pod(TestNetwork Network, TestHost Host, HostProcess Process)
{
    public const int HttpPort = 8080;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(150);

    public async Task<PodStatus?> StatusAsync()
    {
        using HttpResponseMessage? response = await SendAsync(HttpMethod.Get, "/status");
        return response is null ? null : await response.Content.ReadFromJsonAsync<PodStatus>();
    }

    public async Task<PodStatus> UntilAsync(Func<PodStatus, bool> condition, string what)
    {
        PodStatus? status = null;
        await Until.True(async () => (status = await StatusAsync()) is not null && condition(status), $"{Host.Name}: {what}");
        return status!;
    }

    public Task<PodStatus> ReadyAsync() => UntilAsync(static status => status.IsReady, "it is ready");

    public Task PutAsync(string key, string value) => RepeatAsync(HttpMethod.Put, $"/keys/{key}/{value}");

    /// <summary>A linearizable read; empty for a key that does not exist.</summary>
    public Task<string> GetAsync(string key) => RepeatAsync(HttpMethod.Get, $"/keys/{key}");

    /// <summary>Makes another voter the leader. False if this pod is not the leader.</summary>
    public async Task<bool> TryTransferLeadershipAsync()
    {
        using HttpResponseMessage? response = await SendAsync(HttpMethod.Post, "/transfer");
        return response is not null;
    }

    /// <summary>Opens a request that does not end. It has a line for each write to the key <c>event</c>.</summary>
    public async Task<StreamReader> OpenEventsAsync() => new(await Network.Http.GetStreamAsync(Url("/events")));

    public Uri Url(string path) => new($"http://{Host.Address}:{HttpPort}{path}");

    private async Task<string> RepeatAsync(HttpMethod method, string path)
    {
        string? body = null;
        await Until.True(
            async () =>
            {
                using HttpResponseMessage? response = await SendAsync(method, path);
                return (body = response is null ? null : await response.Content.ReadAsStringAsync()) is not null;
            },
            $"{Host.Name} serves {method} {path}");
        return body!;
    }

    // Null while the pod does not listen or has no quorum.
    private async Task<HttpResponseMessage?> SendAsync(HttpMethod method, string path)
    {
        // Each request opens a connection. Polling without a pause would take the processors from the pods.
        await Task.Delay(PollInterval, TimeProvider.System);
        using HttpRequestMessage request = new(method, Url(path));
        try
        {
            return (await Network.Http.SendAsync(request)).EnsureSuccessStatusCode();
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }
}
