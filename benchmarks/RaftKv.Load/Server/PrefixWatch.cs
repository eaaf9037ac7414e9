using System.Diagnostics;
using Etcdserverpb;
using Grpc.Core;

namespace RaftKv.Load.Server;

/// <summary>A watch on a connection of its own, which counts what it is told.</summary>
internal sealed class PrefixWatch(ApiConnection connection) : IDisposable
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(2);

    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call = connection.Watch.Watch();
    private Task _following = Task.CompletedTask;
    private long _events;
    private long _revision;

    /// <summary>The revision of the last event; 0 before the first.</summary>
    public long Revision => Volatile.Read(ref _revision);

    /// <summary>Returns once the watch is created, or as many of it as there are copies.</summary>
    public async Task StartAsync(WatchCreateRequest request, Action<Mvccpb.Event>? reported = null, int copies = 1)
    {
        for (int copy = 0; copy < copies; copy++)
        {
            await _call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request });
            if (!await _call.ResponseStream.MoveNext() || _call.ResponseStream.Current is not { Created: true, Canceled: false })
                throw new InvalidOperationException($"A watch was refused: {_call.ResponseStream.Current}");
        }
        _following = FollowAsync(reported);
    }

    /// <summary>Returns once it has been told so many events in all.</summary>
    public async Task WaitForAsync(long events)
    {
        for (long start = Stopwatch.GetTimestamp(); Volatile.Read(ref _events) < events; await Task.Delay(Pause))
        {
            if (_following.IsCompleted)
                await _following;
            if (Stopwatch.GetElapsedTime(start) > WaitLimit)
                throw new TimeoutException($"A watch was told {_events} of {events} changes.");
        }
    }

    public void Dispose()
    {
        _call.Dispose();
        connection.Dispose();
    }

    private async Task FollowAsync(Action<Mvccpb.Event>? reported)
    {
        await foreach (WatchResponse response in _call.ResponseStream.ReadAllAsync())
        {
            foreach (Mvccpb.Event change in response.Events)
            {
                reported?.Invoke(change);
                Volatile.Write(ref _revision, change.Kv.ModRevision);
                Interlocked.Increment(ref _events);
            }
            if (response.Canceled)
                throw new InvalidOperationException($"A watch was ended: {response}");
        }
    }
}
