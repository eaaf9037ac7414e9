using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Telemetry;
using RaftKv.Raft;

namespace RaftKv.Etcd.Tests.Simulation;

/// <summary>
/// Sends puts to <see cref="GrpcFastPathMiddleware"/> in random pieces, in virtual time, with timers that fire late. A put must be served if and only
/// if it is complete before its <c>grpc-timeout</c>, and every put must get a response.
/// </summary>
internal sealed class DeadlineStory(ulong seed)
{
    private const string Path = CallGate.KvServicePrefix + "Put";
    private const int Puts = 50;
    private const int PrefixBytes = 5;

    private readonly SplittableRandom _random = new(seed);
    private readonly LateTimers _time = new();
    private bool _isServed;

    /// <summary>Runs the story on the calling thread.</summary>
    /// <param name="store">The store that the API is registered for. Nothing is written to it.</param>
    /// <returns>The first violation; null if there is none.</returns>
    public async Task<string?> RunAsync(KeyValueStore store)
    {
        await using ServiceProvider services = new ServiceCollection()
            .AddSingleton(store).AddSingleton<TimeProvider>(_time).AddLogging().AddMetrics().AddEtcdApi().BuildServiceProvider();
        services.GetRequiredService<EtcdMetrics>().Calls.RegisterMethod(Path, "unary");
        GrpcFastPathMiddleware calls = services.GetRequiredService<GrpcFastPathMiddleware>();
        calls.RegisterIfKvMethod<Wire.PutRequest, Wire.PutResponse>(Path, (_, _) =>
        {
            _isServed = true;
            return Task.FromResult(new Wire.PutResponse());
        });
        for (int put = 0; put < Puts; put++)
        {
            if (await PutAsync(calls).ConfigureAwait(false) is { } violation)
                return $"Put {put} {violation}.";
        }
        return null;
    }

    private async Task<string?> PutAsync(GrpcFastPathMiddleware calls)
    {
        // The server continues inside each write and each timer, so the seed alone decides the order.
        Pipe body = new(new PipeOptions(readerScheduler: PipeScheduler.Inline, useSynchronizationContext: false));
        int timeoutMillis = 1 + _random.Next(100);
        DefaultHttpContext http = Request(body.Reader, timeoutMillis);
        (_isServed, TimeSpan deadline) = (false, _time.Now + TimeSpan.FromMilliseconds(timeoutMillis));
        Task serving = calls.ServeAsync(http, static _ => throw new InvalidOperationException("A small put was passed to the gRPC library."));

        bool isComplete = await SendAsync(body.Writer).ConfigureAwait(false);
        if (isComplete && _time.Now < deadline)
        {
            await serving.ConfigureAwait(false);
            return _isServed ? null : "was complete in time, but was not served";
        }
        _time.Advance(TimeSpan.FromMilliseconds(timeoutMillis), firesTimers: true);
        return _isServed ? "was served after its deadline"
            : !serving.IsCompletedSuccessfully || http.Response.Headers.GrpcStatus != "4" ? "did not fail with DeadlineExceeded"
            : null;
    }

    private async Task<bool> SendAsync(PipeWriter writer)
    {
        byte[] message = new Wire.PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[_random.Next(40)]) }
            .ToByteArray();
        byte[] frame = [.. new byte[PrefixBytes], .. message];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), message.Length);
        foreach (byte[] piece in frame.Chunk(1 + _random.Next(frame.Length)))
        {
            if (_random.Chance(0.05))
                return false;
            Wait();
            writer.Write(piece);
            await writer.FlushAsync().ConfigureAwait(false);
        }
        Wait();
        await writer.CompleteAsync().ConfigureAwait(false);
        return true;
    }

    private void Wait() => _time.Advance(TimeSpan.FromMilliseconds(_random.Next(20)), firesTimers: _random.Chance(0.5));

    private static DefaultHttpContext Request(PipeReader body, int timeoutMillis)
    {
        DefaultHttpContext http = new();
        (http.Request.Path, http.Request.Method, http.Request.Protocol) = (Path, HttpMethods.Post, HttpProtocol.Http2);
        (http.Request.ContentType, http.Request.Headers.GrpcTimeout) = ("application/grpc", FormattableString.Invariant($"{timeoutMillis}m"));
        Streams streams = new(body);
        http.Features.Set<IRequestBodyPipeFeature>(streams);
        http.Features.Set<IHttpResponseTrailersFeature>(streams);
        return http;
    }

    private sealed record Streams(PipeReader Reader) : IRequestBodyPipeFeature, IHttpResponseTrailersFeature
    {
        public IHeaderDictionary Trailers { get; set; } = new HeaderDictionary();
    }

    private sealed class LateTimers : TimeProvider
    {
        private readonly ManualTime _timers = new();

        public TimeSpan Now { get; private set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Now.Ticks;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            _timers.CreateTimer(callback, state, dueTime < TimeSpan.Zero ? dueTime : dueTime + Now - _timers.Now, period);

        public void Advance(TimeSpan time, bool firesTimers)
        {
            Now += time;
            if (firesTimers)
                _timers.Now = Now;
        }
    }
}
