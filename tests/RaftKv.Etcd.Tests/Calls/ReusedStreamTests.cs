using System.Diagnostics;
using System.Reflection;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using RaftKv.Client;
using RaftKv.Etcd.Listening;
using RaftKv.Etcd.Tests.Security;

namespace RaftKv.Etcd.Tests;

/// <summary>Source: <see cref="ReusedStreamMiddleware"/>. Kestrel's race is rare, so these tests plant its result in every stream.</summary>
public sealed class ReusedStreamTests
{
    [Fact]
    public async Task The_server_responds_on_a_stream_that_is_wrongly_marked_as_scheduled()
    {
        using StreamMarker marker = new();
        await using TestServer server = await TestServer.StartAsync();

        await AssertRespondsAsync(server.Url, marker);
    }

    [Fact]
    public async Task An_application_responds_on_a_stream_that_is_wrongly_marked_as_scheduled()
    {
        using StreamMarker marker = new();
        await using EmbeddedApi api = await EmbeddedApi.StartAsync();

        await AssertRespondsAsync($"http://127.0.0.1:{api.LoopbackPort}", marker);
    }

    private static async Task AssertRespondsAsync(string url, StreamMarker marker)
    {
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = url, RequestTimeout = Until.WaitLimit });
        string value = new('x', 200_000);

        await client.PutAsync("k", value);

        Assert.Equal(value, (await client.GetAsync("k"))!.ValueText);
        Assert.InRange(marker.MarkedCount, 2, int.MaxValue);
    }

    // Marks each stream before the first middleware, in the web servers that the calling test starts afterwards.
    private sealed class StreamMarker : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>, IDisposable
    {
        private const BindingFlags Private = BindingFlags.Instance | BindingFlags.NonPublic;

        private readonly AsyncLocal<bool> _isOwnServer = new();
        private readonly IDisposable _subscription;
        private int _markedCount;

        public StreamMarker()
        {
            // Subscribing reports the listeners that exist, which belong to other tests.
            _subscription = DiagnosticListener.AllListeners.Subscribe(this);
            _isOwnServer.Value = true;
        }

        public int MarkedCount => Volatile.Read(ref _markedCount);

        public void OnNext(DiagnosticListener listener)
        {
            if (_isOwnServer.Value && listener.Name == "Microsoft.AspNetCore")
                listener.Subscribe(this);
        }

        public void OnNext(KeyValuePair<string, object?> value)
        {
            if (value is not { Key: "Microsoft.AspNetCore.Hosting.HttpRequestIn.Start", Value: HttpContext http }
                || http.Features.Get<IHttp2StreamIdFeature>() is not { } stream)
                return;
            object output = stream.GetType().BaseType!.GetField("_http2Output", Private)!.GetValue(stream)!;
            output.GetType().GetField("_isScheduled", Private)!.SetValue(output, true);
            Interlocked.Increment(ref _markedCount);
        }

        public void OnCompleted()
        {
            // A server that stops ends its subscription.
        }

        public void OnError(Exception error) => Assert.Fail(error.ToString());

        public void Dispose() => _subscription.Dispose();
    }
}
