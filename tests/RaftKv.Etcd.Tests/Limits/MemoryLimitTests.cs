using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Tests;

/// <summary>A server whose heap is limited as in a container of 256 MiB slows down or refuses, and goes on.</summary>
[Long]
public sealed class MemoryLimitTests : IAsyncLifetime
{
    private const int Megabyte = 1024 * 1024;
    private const int EnhanceYourCalm = 0xB;

    private static readonly ByteString Large = UnsafeByteOperations.UnsafeWrap(System.Security.Cryptography.RandomNumberGenerator.GetBytes(Megabyte));

    private readonly TemporaryFolder _folder = new();
    private readonly List<GrpcChannel> _channels = [];
    private Seat _seat = null!;
    private ServerRun _run = null!;

    public async ValueTask InitializeAsync()
    {
        _seat = new Seat(_folder.Path, "a");
        Dictionary<string, string> limit = new() { ["DOTNET_GCHeapHardLimit"] = $"{192 * Megabyte:X}" };
        _run = await ServerRun.Apart([.. ServerRun.Own, .. _seat.Flags()], _folder.Path, limit).ServesAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _channels.ForEach(channel => channel.Dispose());
        await _run.DisposeAsync();
        _folder.Dispose();
    }

    [Theory, Slow]
    [InlineData(1)]
    [InlineData(200)]
    public async Task Two_hundred_concurrent_large_puts_are_applied_or_rejected_as_retryable(int connections)
    {
        KV.KVClient[] clients = [.. Enumerable.Range(0, connections).Select(_ => new KV.KVClient(Connect()))];

        await Task.WhenAll(Enumerable.Range(0, 200).Select(i => AgainAsync(() => PutAsync(clients[i % connections], $"k{i}", Large))));

        // Those that were refused had not happened.
        Assert.Equal(201, (await clients[0].RangeAsync(new RangeRequest(All()) { CountOnly = true })).Header.Revision);
        AssertSound();
    }

    [Fact, Slow]
    public async Task Thousands_of_concurrent_small_puts_are_applied_or_rejected()
    {
        KV.KVClient keys = new(Connect());
        ByteString value = UnsafeByteOperations.UnsafeWrap(Large.Memory[..15_000]);

        bool[] applied = await Task.WhenAll(Enumerable.Range(0, 3000).Select(i => IsTakenAsync(() => PutAsync(keys, $"k{i}", value))));
        Assert.Equal(applied.Count(true), (await keys.RangeAsync(new RangeRequest(All()) { CountOnly = true })).Count);
        AssertSound();
    }

    // Only the base64 of binary data has characters that a JSON writer may escape.
    [Slow]
    [Theory, InlineData(false), InlineData(true)]
    public async Task Concurrent_large_JSON_puts_stay_within_the_memory_limit(bool isBinary)
    {
        string value = isBinary ? Large.ToBase64() : Seat.Base64(Incompressible.Text(Megabyte));
        await Task.WhenAll(Enumerable.Range(0, 40).Select(i => Until.True(
            async () => (await PutJsonAsync($"k{i}", value))["code"] is not { } code || (int)code switch
            {
                (int)StatusCode.ResourceExhausted => false,
                _ => throw new InvalidOperationException(code.Parent!.ToString()),
            },
            "it is taken")));

        AssertSound();
    }

    [Fact, Slow]
    public async Task Stalled_watchers_block_neither_writes_nor_other_watchers()
    {
        const int Puts = 12;
        KV.KVClient keys = new(Connect());
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse>[] stalled = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => WatchAsync(2)));
        for (int i = 0; i < Puts; i++)
            await AgainAsync(() => PutAsync(keys, "k", Large));

        // On a busy machine it may be taken for one of them, and resumes as clients do.
        List<long> seen = [];
        while (seen.Count < Puts)
        {
            using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> reading = await WatchAsync(2 + seen.Count);
            try
            {
                while (seen.Count < Puts && await reading.ResponseStream.MoveNext())
                    seen.AddRange(reading.ResponseStream.Current.Events.Select(change => change.Kv.ModRevision));
            }
            catch (RpcException aborted) when (aborted.StatusCode == StatusCode.Unavailable)
            {
                AssertSound();
            }
        }

        Assert.Equal(Enumerable.Range(2, Puts).Select(revision => (long)revision), seen);
        AssertSound();
        Array.ForEach(stalled, watch => watch.Dispose());
    }

    [Fact, Slow]
    public async Task Concurrent_large_range_reads_succeed_and_one_that_cannot_fit_in_memory_is_rejected()
    {
        KV.KVClient keys = new(Connect());
        ByteString value = UnsafeByteOperations.UnsafeWrap(Large.Memory[..20_000]);
        for (int i = 0; i < 650; i += 10)
            await Task.WhenAll(Enumerable.Range(i, 10).Select(key => AgainAsync(() => PutAsync(keys, $"k{key:D3}", value))));

        await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => new KV.KVClient(Connect())).ToArray().Select(client => AgainAsync(async () =>
        {
            RangeResponse all = await client.RangeAsync(All());
            Assert.Equal((651, 650, false), (all.Header.Revision, all.Count, all.More));
            Assert.Equal(Enumerable.Range(0, 650).Select(i => $"k{i:D3}"), all.Kvs.Select(pair => pair.Key.ToStringUtf8()));
            Assert.All(all.Kvs, pair => Assert.True(pair.Value == value));
        })));

        JsonNode json = await _seat.SucceedAsync("kv/range", """{"key":"AA==","range_end":"AA==","limit":600}""");
        Assert.Equal((600, "650", true), (json["kvs"]!.AsArray().Count, (string?)json["count"], (bool?)json["more"]));
        RangeRequest newest = new(All()) { SortOrder = RangeRequest.Types.SortOrder.Descend };
        Assert.Equal(300, (await keys.RangeAsync(new RangeRequest(newest) { Limit = 300 })).Kvs.Count);
        RpcException refused = await Assert.ThrowsAsync<RpcException>(async () => await keys.RangeAsync(newest));
        Assert.Contains("set a limit", refused.Status.Detail, StringComparison.Ordinal);
        AssertSound();
    }

    [Fact, Slow]
    public async Task The_doctor_gets_the_hash_of_a_store_that_is_larger_than_the_budget()
    {
        KV.KVClient keys = new(Connect());
        for (int i = 0; i < 100; i++)
            await AgainAsync(() => PutAsync(keys, $"k{i}", Large));

        (_, string output) = await Tool.RunAsync("doctor", $"--endpoints={_seat.ClientUrl}");

        Assert.Contains("Hashed: member", output, StringComparison.Ordinal);
        AssertSound();
    }

    private static RangeRequest All() => new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };

    private static async Task PutAsync(KV.KVClient keys, string key, ByteString value) =>
        await keys.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = value });

    private static Task AgainAsync(Func<Task> call) => Until.True(() => IsTakenAsync(call), "it is taken").WaitAsync(Until.WaitLimit);

    private static async Task<bool> IsTakenAsync(Func<Task> call)
    {
        try
        {
            await call();
            return true;
        }
        catch (RpcException refusal) when (refusal.Status.Detail == "etcdserver: too many requests")
        {
            return false;
        }
        catch (RpcException reset) when (reset.Status.DebugException?.GetBaseException() is HttpProtocolException { ErrorCode: EnhanceYourCalm })
        {
            // On a busy machine, this process can stall for so long that the server takes a call's memory back (docs/reference/limits.md).
            return false;
        }
    }

    private Task<JsonNode> PutJsonAsync(string key, string base64Value) =>
        _seat.CallAsync("kv/put", $$"""{"key":"{{Seat.Base64(key)}}","value":"{{base64Value}}"}""");

    private GrpcChannel Connect()
    {
        _channels.Add(GrpcChannel.ForAddress(_seat.ClientUrl, new GrpcChannelOptions { MaxReceiveMessageSize = null }));
        return _channels[^1];
    }

    private async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> WatchAsync(long from)
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call =
            new Wire.Watch.WatchClient(Connect()).Watch(deadline: DateTime.UtcNow + Until.WaitLimit);
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("k"), StartRevision = from } });
        Assert.True(await call.ResponseStream.MoveNext());
        return call;
    }

    private void AssertSound() => Assert.False(
        _run.Ended.IsCompleted || System.Text.RegularExpressions.Regex.IsMatch(_run.Log, "OutOfMemory|\"level\":\"error\""), _run.Log);
}
