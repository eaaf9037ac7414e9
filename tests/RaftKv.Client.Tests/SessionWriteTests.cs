using System.Globalization;
using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Etcd.Wire;
using RaftKv.Testing.Network;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>Between this client and RaftKv a write is sent until it is answered, and applied once.</summary>
public sealed class SessionWriteTests(Homes homes)
{
    private const int SessionsMax = 1000;

    [Theory]
    [InlineData(1)]
    [InlineData(30_000)]
    public async Task A_put_whose_response_is_lost_is_applied_once_and_succeeds_on_the_next_connection(int bytes)
    {
        string key = $"once/{bytes}";

        PutResult put = await LoseResponseAsync(key, client => client.PutAsync(KeyRange.Single(key).Start, new byte[bytes]));

        KeyValue pair = (await (await homes.OpenAsync(Home.Server)).GetAsync(key))!;
        Assert.Equal((2, put.Revision), (pair.Version, pair.ModRevision));
    }

    [Fact]
    public async Task A_retried_delete_or_transaction_returns_its_original_result()
    {
        DeleteResult deleted = await LoseResponseAsync("once/gone", static client => client.DeleteAsync("once/gone"));
        Transaction swap = Transaction.When(Transactions.Compare.Version("once/swap").Equal(1))
            .Then(Operation.Put("once/swap", "new")).Else(Operation.Get("once/swap"));
        TransactionResult swapped = await LoseResponseAsync("once/swap", client => client.TransactAsync(swap));

        Assert.Equal((1, true), (deleted.Deleted, swapped.Succeeded));
    }

    [Fact]
    public async Task A_lost_response_that_was_too_large_to_cache_reports_the_write_as_applied()
    {
        RaftKvException failed = await Assert.ThrowsAsync<RaftKvException>(() => LoseResponseAsync(
            "once/large", static client => client.PutAsync("once/large", "new", new PutOptions { ReturnPrevious = true })));

        Assert.Equal((RaftKvError.AnswerTooLarge, WriteOutcome.Applied), (failed.Error, failed.Outcome));
        Assert.Contains("a transaction may have taken either branch", failed.Message, StringComparison.Ordinal);
    }

    [Long]
    [Fact]
    public async Task An_optimistic_transaction_retries_when_its_large_conflict_response_is_lost()
    {
        IKeyValueStore direct = await homes.OpenAsync(Home.Server);

        int attempts = await LoseResponseOfNextTxnAsync("once/read", async (client, stall) =>
        {
            int attempt = 0;
            return await client.TransactAsync(async transaction =>
            {
                await transaction.GetAsync("once/read");
                if (++attempt == 1)
                {
                    await direct.PutAsync("once/read", new string('y', 2000));
                    await stall();
                }
                transaction.Put("once/written", "");
                return attempt;
            });
        });

        Assert.Equal((2, 1), (attempts, (await direct.GetAsync("once/written"))?.Version));
    }

    [Long]
    [Fact]
    public async Task A_transaction_whose_large_response_is_lost_reports_Applied_only_if_it_wrote()
    {
        static Func<RaftKvClient, Func<Task>, Task<TransactionResult>> Swap(string key, int version) => async (client, stall) =>
        {
            await stall();
            return await client.TransactAsync(Transaction.When(Transactions.Compare.Version(key).Equal(version))
                .Then(Operation.Get(key), Operation.Put(key, "new")).Else(Operation.Get(key)));
        };

        TransactionResult refused = await LoseResponseOfNextTxnAsync("once/else", Swap("once/else", 7));
        RaftKvException written = await Assert.ThrowsAsync<RaftKvException>(() => LoseResponseOfNextTxnAsync("once/then", Swap("once/then", 1)));

        Assert.False(refused.Succeeded);
        Assert.Equal((WriteOutcome.Applied, 2), (written.Outcome, (await (await homes.OpenAsync(Home.Server)).GetAsync("once/then"))!.Version));
    }

    [Fact]
    public async Task A_large_queue_item_is_delivered_even_if_the_claim_response_is_lost()
    {
        IKeyValueStore direct = await homes.OpenAsync(Home.Server);
        await direct.Queues.EnqueueAsync("once/queue", new byte[2000]);
        RaftKvException lost = new("The response is lost.", WriteOutcome.Applied) { Error = RaftKvError.AnswerTooLarge };
        int sinceClaim = 0;
        Interposed store = new(direct)
        {
            After = async call =>
            {
                if (call == "Transact" && await direct.CountAsync(KeyRange.Prefix("once/queue/taken/")) == 1 && ++sinceClaim == 1)
                    throw lost;
            },
        };

        await using QueueItem? item = await store.Queues.TakeAsync("once/queue", new WaitOptions { TimeToLive = Homes.LeaseTime });

        Assert.Equal(1, sinceClaim);
        Assert.Equal(2000, item!.Value.Length);
        await item.CompleteAsync();
        Assert.Equal(0, await direct.CountAsync(KeyRange.Prefix("once/queue/")));
    }

    [Fact]
    public async Task A_write_retried_after_session_eviction_has_an_unknown_outcome_and_is_not_reapplied()
    {
        RaftKvException failed = await Assert.ThrowsAsync<RaftKvException>(
            () => LoseResponseAsync("once/doubt", static client => client.PutAsync("once/doubt", "new"), ForgetSessionsAsync));

        Assert.Equal(WriteOutcome.Unknown, failed.Outcome);
        // That client's session was forgotten too, which it does not notice.
        IKeyValueStore other = await homes.OpenAsync(Home.Server);
        await other.PutAsync("once/doubt", "last");
        Assert.Equal(3, (await other.GetAsync("once/doubt"))!.Version);
    }

    [Long]
    [Fact]
    public async Task Concurrent_writes_are_applied_once_while_connections_break_and_a_member_is_killed()
    {
        TestServer[] servers = await TestServer.StartThreeAsync();
        FaultProxy[] proxies = [.. servers.Select(static server => new FaultProxy(new IPEndPoint(IPAddress.Loopback, server.Port), seed: 1))];
        try
        {
            await using RaftKvClient client = new(new RaftKvClientOptions
            {
                EndPoints = string.Join(',', proxies.Select(static proxy => proxy.EndPoint)),
                RequestTimeout = Until.WaitLimit,
            });
            int written = 0;
            await Task.WhenAll(Enumerable.Range(0, 50).Select(async _ =>
            {
                for (int i = 0; i < 40; i++)
                {
                    await client.PutAsync("counted", "");
                    int count = Interlocked.Increment(ref written);
                    if (count % 100 == 0)
                        proxies[count / 100 % 3].Break();
                    if (count == 1000)
                        await servers[0].KillAsync();
                }
            }));

            Assert.Equal(2000, (await client.GetAsync("counted"))!.Version);
        }
        finally
        {
            foreach (IAsyncDisposable one in proxies.Concat<IAsyncDisposable>(servers))
                await one.DisposeAsync();
        }
    }

    [Fact]
    public async Task Writes_share_one_stream_and_appear_in_the_metrics_as_individual_calls()
    {
        await using TestServer server = await TestServer.StartAsync();
        await using RaftKvClient client = TestClient.Connect(server.Url);

        await Task.WhenAll(Enumerable.Range(0, 5000).Select(i => client.PutAsync($"many/{i}", "v").AsTask()));
        await Assert.ThrowsAsync<RaftKvException>(async () => await client.PutAsync("many", "v", new PutOptions { Lease = 7 }));

        Uri address = new(server.Url);
        Assert.Equal(1, await ReadMetricAsync(address, "grpc_server_started_total", "\"Stream\"", "raftkvpb.Writes"));
        Assert.Equal(5000, await ReadMetricAsync(address, "grpc_server_handled_total", "\"Put\"", "\"OK\""));
        Assert.Equal(1, await ReadMetricAsync(address, "grpc_server_handled_total", "\"Put\"", "\"NotFound\""));
    }

    [Fact]
    public async Task Permissions_are_checked_for_each_write_of_a_stream()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using RaftKvClient root = TestClient.Connect(server.Url, static options => (options.User, options.Password) = ("root", "r"));
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        foreach (string name in (string[])["root", "clerk"])
        {
            await auth.UserAddAsync(new AuthUserAddRequest { Name = name, Password = name[..1] });
            await auth.RoleAddAsync(new AuthRoleAddRequest { Name = name });
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = name, Role = name });
        }
        Permission own = new() { PermType = Permission.Types.Type.Write, Key = ByteString.CopyFromUtf8("own") };
        await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = "clerk", Perm = own });
        await using RaftKvClient clerk = TestClient.Connect(server.Url, static options => (options.User, options.Password) = ("clerk", "c"));
        await clerk.PutAsync("foreign", "before users count");
        await auth.AuthEnableAsync(new AuthEnableRequest());

        await clerk.PutAsync("own", "1");
        RaftKvException foreign = await Assert.ThrowsAsync<RaftKvException>(async () => await clerk.PutAsync("foreign", "1"));
        string token = (await auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "r" })).Token;
        await auth.UserRevokeRoleAsync(new AuthUserRevokeRoleRequest { Name = "clerk", Role = "clerk" }, new Metadata { { "token", token } });
        RaftKvException revoked = await Assert.ThrowsAsync<RaftKvException>(async () => await clerk.PutAsync("own", "2"));

        Assert.All(
            [foreign, revoked],
            static refused => Assert.Equal((RaftKvError.AccessDenied, WriteOutcome.NotApplied), (refused.Error, refused.Outcome)));
        Assert.Equal("1", (await root.GetAsync("own"))!.ValueText);
        await Assert.ThrowsAsync<RpcException>(async () => await new Writes.WritesClient(channel).OpenSessionAsync(new OpenSessionRequest()));
    }

    [Fact]
    public async Task An_invalid_session_slot_fails_one_write_but_PrevKv_fails_the_whole_stream()
    {
        using GrpcChannel channel = GrpcChannel.ForAddress(await homes.AddressAsync(Home.Server));
        using AsyncDuplexStreamingCall<WriteBatch, ResultBatch> call = new Writes.WritesClient(channel).Stream();
        PutRequest put = new() { Key = ByteString.CopyFromUtf8("once/never") };
        await call.ResponseStream.MoveNext();

        foreach ((int slot, StatusCode code) in ((int, StatusCode)[])[(-1, StatusCode.InvalidArgument), (0, StatusCode.FailedPrecondition)])
        {
            SessionWrite write = new() { Session = 5, Slot = slot, Sequence = 1, Put = put };
            await call.RequestStream.WriteAsync(new WriteBatch { Writes = { write } });
            await call.ResponseStream.MoveNext();
            Assert.Equal((int)code, call.ResponseStream.Current.Results.Single().Failure.Code);
        }
        put.PrevKv = true;
        await call.RequestStream.WriteAsync(new WriteBatch { Writes = { new SessionWrite { Put = put } } });

        Assert.Equal(StatusCode.InvalidArgument, (await Assert.ThrowsAsync<RpcException>(call.ResponseStream.MoveNext)).StatusCode);
        Assert.Null(await (await homes.OpenAsync(Home.Server)).GetAsync("once/never"));
    }

    private static async Task<double> ReadMetricAsync(Uri server, string name, params string[] labels)
    {
        using HttpClient http = new();
        return (await http.GetStringAsync(new Uri(server, "/metrics"))).Split('\n')
            .Where(line => line.StartsWith(name, StringComparison.Ordinal) && labels.All(label => line.Contains(label, StringComparison.Ordinal)))
            .Sum(static line => double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture));
    }

    private async Task ForgetSessionsAsync()
    {
        using GrpcChannel channel = GrpcChannel.ForAddress(await homes.AddressAsync(Home.Server));
        Writes.WritesClient writes = new(channel);
        await Task.WhenAll(Enumerable.Range(0, SessionsMax).Select(_ => writes.OpenSessionAsync(new OpenSessionRequest()).ResponseAsync));
    }

    // Puts 2,000 bytes under the key. Once the write has called the function that it is given, the response to the next transaction is lost.
    private async Task<T> LoseResponseOfNextTxnAsync<T>(string key, Func<RaftKvClient, Func<Task>, Task<T>> write)
    {
        Uri address = await homes.AddressAsync(Home.Server);
        await using FaultProxy proxy = new(new IPEndPoint(IPAddress.Loopback, address.Port), seed: 1);
        await using RaftKvClient client = TestClient.Connect($"{proxy.EndPoint}");
        await client.PutAsync(key, new string('x', 2000));
        TaskCompletionSource<double> stalled = new();
        Task<T> writing = write(client, async () =>
        {
            double before = await AppliedAsync();
            proxy.Faults = new ProxyFaults { StallsBack = true };
            stalled.SetResult(before);
        });
        double last = await stalled.Task.WaitAsync(Until.WaitLimit);
        await Until.True(async () => await AppliedAsync() > last, "the write is applied");
        proxy.Break();
        proxy.Faults = ProxyFaults.None;
        return await writing;

        // The applied index would also count the entries that the server writes for its leases.
        Task<double> AppliedAsync() => ReadMetricAsync(address, "grpc_server_handled_total", "\"Txn\"");
    }

    // Puts 2,000 bytes under the key. Then the write is applied while no answer passes, and the connection breaks.
    private async Task<T> LoseResponseAsync<T>(string key, Func<RaftKvClient, ValueTask<T>> write, Func<Task>? meanwhile = null)
    {
        IKeyValueStore direct = await homes.OpenAsync(Home.Server);
        await direct.PutAsync("once/direct", "");
        await using FaultProxy proxy = new(new IPEndPoint(IPAddress.Loopback, (await homes.AddressAsync(Home.Server)).Port), seed: 1);
        await using RaftKvClient client = TestClient.Connect($"{proxy.EndPoint}");
        long before = (await client.PutAsync(key, new string('x', 2000))).Revision;
        proxy.Faults = new ProxyFaults { StallsBack = true };
        Task<T> writing = write(client).AsTask();
        await Until.True(async () => (await direct.GetAsync(key))?.ModRevision != before, "the write is applied");
        await (meanwhile?.Invoke() ?? Task.CompletedTask);
        proxy.Break();
        proxy.Faults = ProxyFaults.None;
        return await writing;
    }
}
