namespace RaftKv.Client.Tests.Support;

/// <summary>Creates clients whose requests do not time out when the machine stalls.</summary>
internal static class TestClient
{
    public static RaftKvClient Connect(string endPoints, Action<RaftKvClientOptions>? configure = null)
    {
        RaftKvClientOptions options = Options(endPoints);
        configure?.Invoke(options);
        return new RaftKvClient(options);
    }

    /// <summary>Creates a client whose timeouts and backoff pass only when the test advances the clock.</summary>
    public static RaftKvClient Connect(string endPoints, ManualTime time)
    {
        RaftKvClientOptions options = Options(endPoints);
        // The HTTP handler measures this timeout on the real clock.
        options.ConnectTimeout = Until.WaitLimit;
        return new RaftKvClient(options, channelFactory: null, time, metrics: null);
    }

    public static RaftKvClientOptions Options(string endPoints) =>
        new() { EndPoints = endPoints, RequestTimeout = Until.WaitLimit, KeepAliveInterval = Until.WaitLimit };
}
