using System.Collections.Concurrent;
using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Testing.Checkers;

namespace RaftKv.Etcd.Tests.Support;

/// <summary>Clients of three members that write down what they asked and were told in one round.</summary>
/// <param name="members">The members.</param>
/// <param name="round">The round, which has keys of its own.</param>
/// <param name="first">The first revision of the round.</param>
internal sealed class LoadedCluster(TestServer[] members, int round, long first) : IDisposable
{
    private const int Keys = 8;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(5);

    private readonly GrpcChannel[] _channels = [.. members.Select(member => GrpcChannel.ForAddress(member.Url))];
    private readonly string[] _hosts = [.. members.Select(member => $"127.0.0.1:{member.Port}")];

    /// <summary>Every call whose end is known, and the writes whose end is not.</summary>
    public ConcurrentQueue<TimedCall<RegisterCall, string>> Calls { get; } = [];

    /// <summary>The key that is written last.</summary>
    public string End => $"end/{round}";

    public static string Describe(Mvccpb.Event change) =>
        $"{change.Kv.ModRevision} {change.Type} {change.Kv.Key.ToStringUtf8()}={change.Kv.Value.ToStringUtf8()}";

    /// <summary>Reads and writes a few keys, each time through any member.</summary>
    public async Task UseAsync(int client, CancellationToken stop)
    {
        Random random = new(client);
        for (int number = 0; !stop.IsCancellationRequested; number++)
        {
            RegisterCall call = new($"register/{round}/{random.Next(Keys)}", random.Next(2) == 0 ? $"{client}.{number}" : null);
            KV.KVClient keys = new(_channels[random.Next(_channels.Length)]);
            long start = Stopwatch.GetTimestamp();
            try
            {
                string response = await CallAsync(keys, call);
                Calls.Enqueue(new TimedCall<RegisterCall, string>(call, start, Stopwatch.GetTimestamp(), response));
            }
            catch (RpcException e)
            {
                // A member that is not there was sent nothing.
                bool wasSent = e.Status.DebugException?.GetBaseException() is not System.Net.Sockets.SocketException
                    { SocketErrorCode: System.Net.Sockets.SocketError.ConnectionRefused };
                if (call.Written is not null && wasSent)
                    Calls.Enqueue(new TimedCall<RegisterCall, string>(call, start, long.MaxValue, null));
                await Task.Delay(Pause, TimeProvider.System, CancellationToken.None);
            }
        }
    }

    /// <summary>Writes keys with etcd's own client, one after the other.</summary>
    /// <returns>The puts that were acknowledged, as <c>key=value</c>.</returns>
    public async Task<List<string>> PutAsync(CancellationToken stop)
    {
        List<string> acknowledged = [];
        string all = string.Join(',', _hosts);
        for (int number = 0; !stop.IsCancellationRequested; number++)
        {
            (int exitCode, string _) = await Programs.RunAsync(
                "etcdctl", "", $"--endpoints={all}", "put", $"acknowledged/{round}/{number}", $"{number}");
            if (exitCode == 0)
                acknowledged.Add($"acknowledged/{round}/{number}={number}");
        }
        return acknowledged;
    }

    /// <summary>Writes keys with the client of another language, one after the other.</summary>
    /// <inheritdoc cref="PutAsync(CancellationToken)"/>
    public async Task<List<string>> PutAsync(string script, TimeSpan duration)
    {
        string prefix = $"{script}/{round}/";
        string output = await ClientScript.RunAsync(script, [prefix, $"{(int)duration.TotalSeconds}", .. _hosts]);
        return [.. output.Split('\n').Where(line => line.StartsWith(prefix, StringComparison.Ordinal))];
    }

    /// <summary>Watches everything from the first revision on, until the key is written that is called <see cref="End"/>.</summary>
    /// <param name="seen">Takes the changes.</param>
    /// <param name="member">Where it begins. It goes on with the next member whenever one is gone.</param>
    /// <returns>The revision after that.</returns>
    public async Task<long> WatchAsync(List<string> seen, int member)
    {
        long next = first;
        bool isOver = false;
        for (int at = member; !isOver; at++)
        {
            try
            {
                Etcdserverpb.Watch.WatchClient client = new(_channels[at % _channels.Length]);
                using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = client.Watch();
                ByteString all = ByteString.CopyFrom(0);
                await watch.RequestStream.WriteAsync(
                    new WatchRequest { CreateRequest = new WatchCreateRequest { Key = all, RangeEnd = all, StartRevision = next } });
                while (!isOver && await watch.ResponseStream.MoveNext(CancellationToken.None))
                {
                    foreach (Mvccpb.Event change in watch.ResponseStream.Current.Events)
                    {
                        seen.Add(Describe(change));
                        next = change.Kv.ModRevision + 1;
                        isOver |= change.Kv.Key.ToStringUtf8() == End;
                    }
                }
            }
            catch (RpcException)
            {
                await Task.Delay(Pause, TimeProvider.System, CancellationToken.None);
            }
        }
        return next;
    }

    /// <summary>Gives up the history before a revision.</summary>
    public async Task CompactAsync(long revision) =>
        await new KV.KVClient(_channels[0]).CompactAsync(new CompactionRequest { Revision = revision }, new CallOptions().WithWaitForReady());

    /// <summary>Which member leads; null while none does.</summary>
    public async Task<TestServer?> LeaderAsync()
    {
        for (int at = 0; at < members.Length; at++)
        {
            try
            {
                StatusResponse status = await new Maintenance.MaintenanceClient(_channels[at])
                    .StatusAsync(new StatusRequest(), deadline: DateTime.UtcNow + WaitLimit);
                if (status.Leader == status.Header.MemberId)
                    return members[at];
            }
            catch (RpcException)
            {
                // It is the one that is down.
            }
        }
        return null;
    }

    public void Dispose()
    {
        foreach (GrpcChannel channel in _channels)
            channel.Dispose();
    }

    private static async Task<string> CallAsync(KV.KVClient keys, RegisterCall call)
    {
        ByteString key = ByteString.CopyFromUtf8(call.Key);
        DateTime deadline = DateTime.UtcNow + WaitLimit;
        if (call.Written is { } value)
        {
            await keys.PutAsync(new PutRequest { Key = key, Value = ByteString.CopyFromUtf8(value) }, deadline: deadline);
            return value;
        }
        RangeResponse found = await keys.RangeAsync(new RangeRequest { Key = key }, deadline: deadline);
        return found.Kvs.Count == 0 ? "" : found.Kvs[0].Value.ToStringUtf8();
    }
}
