using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Client.Messages;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Leases;
using RaftKv.Node.Limits;

namespace RaftKv.Client.Tests;

/// <summary>More calls through one client than its cluster completes.</summary>
public sealed class OverloadTests : IAsyncLifetime
{
    private const int StreamedBytes = 10_000;
    private const int UnaryBytes = 50_000;
    private const int FloodCount = 30;

    private readonly ManualTime _time = new();
    private readonly LineLogger _log = new();
    private BlockableServer _server = null!;
    private RaftKvClient _client = null!;

    private int WaitingCount => StoreContext.Of(_client).WriteQueues!.Reporter.WaitingCount;

    public async ValueTask InitializeAsync()
    {
        _server = await BlockableServer.StartAsync();
        await ConnectAsync(_server.Url);
        await _client.PutAsync("session", "");
        await _server.BlockAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await _server.DisposeAsync();
        _log.Dispose();
    }

    [Fact]
    public async Task Waiters_own_their_data_and_are_applied_in_order()
    {
        byte[] value = new byte[StreamedBytes];
        Task<PutResult>[] puts = Flood(value);
        Task<DeleteResult> delete = _client.DeleteAsync(KeyRange.Prefix("flood/")).AsTask();
        value[0] = 1;
        await UntilWindowHasArrivedAsync(FloodCount + 1);

        _server.Unblock();

        long[] revisions = [.. (await Task.WhenAll(puts)).Select(static put => put.Revision), (await delete).Revision];
        Assert.Equal(revisions.Order(), revisions);
        RangeResult stored = await _client.RangeAsync(KeyRange.Prefix("flood/"), new RangeOptions { Revision = revisions[^2] });
        Assert.Equal(FloodCount, stored.Items.Count(static pair => pair.Value.Span[0] == 0));
    }

    [Theory, InlineData(StreamedBytes), InlineData(UnaryBytes)]
    public async Task A_canceled_waiter_is_never_sent_and_a_canceled_write_in_flight_keeps_its_part_of_the_window(int valueBytes)
    {
        using CancellationTokenSource cancellation = new();
        Task<PutResult>[] puts = Flood(new byte[valueBytes], cancellation.Token);
        int sentCount = await UntilWindowHasArrivedAsync(FloodCount);

        await cancellation.CancelAsync();

        await Assert.AllAsync(puts, static put => Assert.ThrowsAnyAsync<OperationCanceledException>(() => put));
        Task next = _client.PutAsync("next", "").AsTask();
        Assert.Equal(1, WaitingCount);
        _server.Unblock();
        await next;
        Assert.Equal(sentCount, await _client.CountAsync(KeyRange.Prefix("flood/")));
    }

    [Fact]
    public async Task Late_waiters_of_each_kind_are_refused_as_not_applied_with_one_warning()
    {
        _ = Flood(new byte[StreamedBytes]);
        await UntilWindowHasArrivedAsync(FloodCount);
        Task[] waiters =
        [
            _client.PutAsync("plain", "").AsTask(),
            _client.PutAsync("expiring", "", new PutOptions { TimeToLive = Homes.LeaseTime }).AsTask(),
            _client.PutAsync("c/1"u8.ToArray(), new byte[] { 1 }, new PutOptions { CachePrefix = "c/"u8.ToArray() }).AsTask(),
            _client.Queues.EnqueueAsync("queue", new byte[1]).AsTask(),
            _client.Leases.GrantAsync(Homes.LeaseTime, id: 7).AsTask(),
        ];
        Assert.Empty(await _client.Leases.ListAsync());

        _time.Advance(Until.WaitLimit * 0.85);

        await Assert.AllAsync(waiters, static waiter => AssertNotAppliedAsync(RaftKvError.Busy, waiter));
        Assert.Single(_log.Warnings, static warning => warning.EventId == 430);
    }

    [Fact]
    public async Task Grants_and_renewals_pass_waiting_writes_but_a_revocation_does_not()
    {
        Task puts = Task.WhenAll(Flood(new byte[UnaryBytes]));
        int sentCount = await UntilWindowHasArrivedAsync(FloodCount);

        long lease = (await _client.Leases.GrantAsync(Homes.LeaseTime)).Id;
        await _client.Leases.KeepAliveAsync(lease);
        Task revocation = _client.Leases.RevokeAsync(lease).AsTask();

        Assert.Equal(FloodCount - sentCount + 1, WaitingCount);
        _server.Unblock();
        await Task.WhenAll(puts, revocation);
    }

    [Fact]
    public async Task Disposing_of_the_client_fails_its_waiters_as_not_applied()
    {
        Task<PutResult>[] puts = Flood(new byte[StreamedBytes]);
        int sentCount = await UntilWindowHasArrivedAsync(FloodCount);

        await _client.DisposeAsync();

        await Assert.AllAsync(puts[sentCount..], static put => AssertNotAppliedAsync(RaftKvError.Stopped, put));
        await _server.UntilWaitingAsync(0);
    }

    [Fact]
    public async Task Waiters_report_an_unreachable_cluster_and_no_overload()
    {
        await ConnectAsync($"http://127.0.0.1:{TestServer.FreePort()}");
        Task<PutResult>[] puts = Flood(new byte[UnaryBytes]);

        _time.Advance(Until.WaitLimit * 0.85);

        await AssertNotAppliedAsync(RaftKvError.Timeout, puts[^1]);
        Assert.DoesNotContain(_log.Warnings, static warning => warning.EventId == 430);
    }

    [Fact]
    public async Task A_flood_of_renewals_waits_in_the_client_but_the_renewal_of_a_hold_does_not()
    {
        await ConnectAsync($"http://127.0.0.1:{TestServer.FreePort()}");
        for (int i = 0; i < 300; i++)
            _ = _client.Leases.KeepAliveAsync(1).AsTask();
        int waitingCount = WaitingCount;

        _ = HoldRenewalScope.KeepAliveAsync(_client.Leases, 2).AsTask();

        Assert.NotEqual(0, waitingCount);
        Assert.Equal(waitingCount, WaitingCount);
    }

    [Theory, InlineData(StreamedBytes), InlineData(UnaryBytes)]
    public async Task A_server_refuses_a_waiting_write_before_its_client_gives_up(int valueBytes)
    {
        _ = _server.Store.PutAsync("backlog", "").AsTask();
        Task put = _client.PutAsync("late"u8.ToArray(), new byte[valueBytes]).AsTask();
        await _server.UntilWaitingAsync(2);

        _time.Advance(Until.WaitLimit * 0.85);
        _server.Time.Advance(Until.WaitLimit * 0.7);

        await AssertNotAppliedAsync(RaftKvError.Busy, put);
        Assert.Equal(1, _server.WaitingCount);
    }

    [Fact]
    public async Task A_server_counts_its_waiters_as_pending_proposals_and_its_refusals_as_failed_ones()
    {
        using HttpClient http = new();
        Uri metrics = new($"{_server.Url}/metrics");
        _ = _server.Store.PutAsync("backlog", "").AsTask();
        Task put = _client.PutAsync("late", "").AsTask();
        await _server.UntilWaitingAsync(2);
        Assert.Matches("\netcd_server_proposals_pending [2-9]\n", await http.GetStringAsync(metrics));

        _time.Advance(Until.WaitLimit * 0.85);
        _server.Time.Advance(Until.WaitLimit * 0.7);
        await AssertNotAppliedAsync(RaftKvError.Busy, put);

        for (int scrape = 0; scrape < 2; scrape++)
            Assert.Contains("\netcd_server_proposals_failed_total 1\n", await http.GetStringAsync(metrics), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_write_that_has_waited_in_the_client_is_not_resent_sooner_than_others()
    {
        await ConnectAsync($"{_server.Url},{_server.Url.Replace("127.0.0.1", "localhost", StringComparison.Ordinal)}");
        AdmissionQueue queue = StoreContext.Of(_client).WriteQueues!.Writes;
        Task put;
        using (queue.TryEnter(128 * 1024))
        using (queue.TryEnter(0))
        {
            put = _client.PutAsync("patient", "").AsTask();
            _time.Advance(Until.WaitLimit * 0.6);
        }
        await _server.UntilWaitingAsync(1);

        _time.Advance(Until.WaitLimit * 0.3);
        _server.Unblock();

        await put;
        Assert.Empty(_log.Warnings);
    }

    [Fact]
    public async Task An_etcd_client_that_cancels_withdraws_its_waiting_write()
    {
        using GrpcChannel channel = GrpcChannel.ForAddress(_server.Url);
        using CancellationTokenSource cancellation = new();
        using AsyncUnaryCall<Etcd.Wire.PutResponse> call = new Etcd.Wire.KV.KVClient(channel).PutAsync(
            EtcdRequestMapper.ToPutRequest("withdrawn"u8.ToArray(), default, null), cancellationToken: cancellation.Token);
        await _server.UntilWaitingAsync(1);

        await cancellation.CancelAsync();

        await _server.UntilWaitingAsync(0);
        _server.Unblock();
        await _client.PutAsync("next", "");
        Assert.Null(await _client.GetAsync("withdrawn"));
    }

    private static async Task AssertNotAppliedAsync(RaftKvError error, Task call)
    {
        RaftKvException failure = await Assert.ThrowsAsync<RaftKvException>(() => call.WaitAsync(Until.WaitLimit, TimeProvider.System));
        Assert.Equal((error, WriteOutcome.NotApplied), (failure.Error, failure.Outcome));
    }

    private async Task ConnectAsync(string endPoints)
    {
        if (_client is not null)
            await _client.DisposeAsync();
        RaftKvClientOptions options = TestClient.Options(endPoints);
        (options.ConnectTimeout, options.LoggerFactory) = (Until.WaitLimit, _log);
        _client = new RaftKvClient(options, channelFactory: null, _time, metrics: null);
    }

    private Task<PutResult>[] Flood(byte[] value, CancellationToken token = default) =>
        [.. Enumerable.Range(0, FloodCount).Select(i => _client.PutAsync((byte[])[.. "flood/"u8, (byte)i], value, null, token).AsTask())];

    private async Task<int> UntilWindowHasArrivedAsync(int writeCount)
    {
        int sentCount = writeCount - WaitingCount;
        Assert.InRange(sentCount, 2, FloodCount - 1);
        await _server.UntilWaitingAsync(sentCount);
        return sentCount;
    }
}
