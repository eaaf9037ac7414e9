using System.Net;
using Grpc.Core;
using RaftKv.Client.Settings;
using RaftKv.Client.Tests.Support;
using RaftKv.Testing.Network;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>What callers are told when servers and connections fail, and what they do not notice.</summary>
[Collection(nameof(WaitingTests))]
public sealed class FailureTests(Homes homes)
{
    [Theory]
    [InlineData(StatusCode.Unknown, "Exception was thrown by handler.", true)]
    [InlineData(StatusCode.PermissionDenied, "etcdserver: permission denied", false)]
    public async Task A_call_that_the_server_breaks_off_is_an_outage_but_a_refusal_is_not(StatusCode code, string text, bool isOutage)
    {
        await using ScriptedKeys server = await ScriptedKeys.StartAsync(_ => Task.FromResult(new Status(code, text)));
        await using RaftKvClient client = TestClient.Connect(server.Address);

        RaftKvException failure = await Assert.ThrowsAsync<RaftKvException>(async () => await client.GetAsync("key"));

        Assert.Equal((isOutage, false), (TransientFailureClassifier.IsOutage(failure), TransientFailureClassifier.IsLeaseLost(failure)));
    }

    private static readonly TimeSpan Short = TimeSpan.FromSeconds(1);

    [Fact]
    public async Task A_write_that_was_never_sent_fails_as_not_applied()
    {
        string nobody = $"http://127.0.0.1:{TestServer.FreePort()}";
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = nobody, RequestTimeout = Short });
        RaftKvException failed = await Assert.ThrowsAsync<RaftKvException>(async () => await client.PutAsync("a", "1"));
        Assert.Equal((WriteOutcome.NotApplied, RaftKvError.Timeout), (failed.Outcome, failed.Error));
        Assert.StartsWith(nobody, failed.Message, StringComparison.Ordinal);
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task Requests_succeed_when_one_of_the_endpoints_is_down(Home home)
    {
        Uri live = await homes.AddressAsync(home);
        await using RaftKvClient client = TestClient.Connect($"127.0.0.1:{TestServer.FreePort()},{live.Authority}");
        for (int i = 0; i < 10; i++)
            Assert.Equal(i + 1, await client.Counters.AddAsync("dead"));
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task A_lost_response_leaves_a_write_in_doubt_but_a_read_is_retried(Home home)
    {
        Uri live = await homes.AddressAsync(home);
        await using FaultProxy proxy = new(new IPEndPoint(IPAddress.Loopback, live.Port), seed: 1);
        IKeyValueStore direct = await homes.OpenAsync(home);
        ManualTime time = new();
        await using RaftKvClient client = TestClient.Connect($"{proxy.EndPoint}", time);
        await client.PutAsync("lost", "1");
        proxy.Faults = new ProxyFaults { StallsBack = true };

        Task writing = client.PutAsync("lost", "2").AsTask();
        await Until.True(async () => (await direct.GetAsync("lost"))!.ValueText == "2", "the write is applied");
        time.Advance(Until.WaitLimit);

        RaftKvException lost = await Assert.ThrowsAsync<RaftKvException>(() => writing.WaitAsync(Until.WaitLimit));
        Assert.Equal((WriteOutcome.Unknown, RaftKvError.Timeout), (lost.Outcome, lost.Error));
        await using RaftKvClient both = TestClient.Connect($"{proxy.EndPoint},{live.Authority}", static options => options.ConnectTimeout = Short);
        for (int i = 0; i < 4; i++)
            Assert.Equal("2", (await both.GetAsync("lost"))!.ValueText);
    }

    [Long]
    [Fact]
    public async Task An_idle_watch_that_is_up_to_date_survives_a_compaction_and_a_reconnect()
    {
        // With the default of ten minutes between reports to each watch.
        await using TestServer server = await TestServer.StartAsync();
        await using FaultProxy proxy = new(new IPEndPoint(IPAddress.Loopback, server.Port), seed: 1);
        await using RaftKvClient direct = TestClient.Connect(server.Url);
        await using RaftKvClient client = TestClient.Connect($"{proxy.EndPoint}");
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        long first = (await direct.PutAsync("quiet", "1")).Revision;
        await using IAsyncEnumerator<WatchBatch> quiet =
            client.WatchAsync(KeyRange.Single("quiet"), new WatchOptions { FromRevision = first }, timeout.Token).GetAsyncEnumerator();
        await quiet.MoveNextAsync();
        await direct.PutAsync("other", "1");
        long last = (await direct.PutAsync("other", "2")).Revision;
        // Another watch of the stream shows when the server has told how far they are.
        WatchOptions reported = new() { FromRevision = first, ReportsProgress = true };
        await client.WatchAsync(KeyRange.Single("nothing"), reported, timeout.Token).FirstAsync(batch => batch.Revision >= last);

        await direct.CompactAsync(last);
        proxy.Break();
        await direct.PutAsync("quiet", "2");

        await quiet.MoveNextAsync();
        Assert.Equal("2", quiet.Current.Events.Single().Current!.ValueText);
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task A_watch_delivers_every_event_despite_broken_connections_and_a_slow_consumer(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        Uri live = await homes.AddressAsync(home);
        await using FaultProxy proxy = new(new IPEndPoint(IPAddress.Loopback, live.Port), seed: 1);
        await using RaftKvClient client = TestClient.Connect($"{proxy.EndPoint}", static options => options.WatchBufferBytes = 1);
        long first = (await store.PutAsync("outlive", "0")).Revision;
        for (int i = 1; i < 20; i++)
            await store.PutAsync("outlive", $"{i}");

        List<string> seen = [];
        await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Single("outlive"), new WatchOptions { FromRevision = first }))
        {
            seen.AddRange(batch.Events.Select(change => change.Current!.ValueText));
            if (seen.Count == 40)
                break;
            if (seen.Count >= 20)
                await store.PutAsync("outlive", $"{seen.Count}");
            if (seen.Count % 4 == 0)
                proxy.Break();
        }
        Assert.Equal(Enumerable.Range(0, 40).Select(i => $"{i}"), seen);
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task A_response_over_the_size_limit_fails_the_call_and_reports_the_write_as_applied(Home home)
    {
        Uri live = await homes.AddressAsync(home);
        await using RaftKvClient client = TestClient.Connect(live.Authority, static options => options.AnswerBytesMax = 1000);
        await client.PutAsync("big", new string('x', 2000));
        RaftKvException read = await Assert.ThrowsAsync<RaftKvException>(async () => await client.GetAsync("big"));
        Assert.Equal((RaftKvError.AnswerTooLarge, WriteOutcome.NotApplied), (read.Error, read.Outcome));
        RaftKvException write = await Assert.ThrowsAsync<RaftKvException>(
            async () => await client.PutAsync("big", "small", new PutOptions { ReturnPrevious = true }));
        Assert.Equal((RaftKvError.AnswerTooLarge, WriteOutcome.Applied), (write.Error, write.Outcome));
        Assert.Equal("small", (await client.GetAsync("big"))!.ValueText);
    }

    [Fact]
    public async Task A_disposed_client_ends_its_watches_and_rejects_requests()
    {
        Uri live = await homes.AddressAsync(Home.Server);
        RaftKvClient client = TestClient.Connect(live.Authority);
        await using IAsyncEnumerator<WatchBatch> watch = client.WatchAsync(KeyRange.Single("closed")).GetAsyncEnumerator();
        ValueTask<bool> next = watch.MoveNextAsync();
        await client.PutAsync("closed", "1");
        Assert.True(await next);
        next = watch.MoveNextAsync();
        Task empty = client.WatchAsync(KeyRange.Between("b", "a"), new WatchOptions { FromRevision = 1 }).FirstAsync().AsTask();
        await client.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(() => empty.WaitAsync(Until.WaitLimit));
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await next);
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(async () => await client.PutAsync("closed", "2"));
        Assert.Equal((RaftKvError.Stopped, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
    }

    [Theory]
    [InlineData("ftp://a", "endpoint 'ftp://a'")]
    [InlineData("", "EndPoints is empty")]
    [InlineData("a:2379/path", "endpoint 'a:2379/path'")]
    public void Invalid_endpoints_fail_validation_with_an_error_that_names_the_problem(string endPoints, string named)
    {
        RaftKvException wrong = Assert.Throws<RaftKvException>(() => new RaftKvClientOptions { EndPoints = endPoints }.ValidateAndGetAddresses());
        Assert.Equal(RaftKvError.InvalidOptions, wrong.Error);
        Assert.Contains(named, wrong.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Endpoints_are_parsed_with_and_without_a_scheme_and_a_port()
    {
        RaftKvClientOptions options = new() { EndPoints = "a, b:1, http://c, https://d:443, [::1]:5, [::1], http://e:80/" };
        string[] expected = ["http://a:2379/", "http://b:1/", "http://c:2379/", "https://d/", "http://[::1]:5/", "http://[::1]:2379/", "http://e/"];
        Assert.Equal(expected, options.ValidateAndGetAddresses().Select(address => address.AbsoluteUri));
    }

    [Fact]
    public void A_connection_string_sets_endpoints_credentials_and_options()
    {
        RaftKvClientOptions given = new()
        {
            EndPoints = "etcd://root%3A:p%40ss%3Aword@a,b:1,[::1]:5/?TLS=true&requesttimeout=00:00:03&TrustedCaFile=%2Fca%26.pem",
            ConnectTimeout = Short,
        };
        RaftKvClientOptions read = ConnectionStringParser.ExpandConnectionString(given);
        Assert.Equal("https://a,https://b:1,https://[::1]:5", read.EndPoints);
        Assert.Equal(("root:", "p@ss:word", "/ca&.pem"), (read.User, read.Password, read.TrustedCaFile));
        Assert.Equal((TimeSpan.FromSeconds(3), Short), (read.RequestTimeout, read.ConnectTimeout));
        Assert.StartsWith("etcd://", given.EndPoints, StringComparison.Ordinal);
        Assert.Equal("http://c:2379/", ConnectionStringParser.ExpandConnectionString(new RaftKvClientOptions { EndPoints = "ETCD://c" })
            .ValidateAndGetAddresses()[0].AbsoluteUri);
    }

    [Theory]
    [InlineData("etcd://a?colour=red", "'colour'")]
    [InlineData("etcd://a?RequestTimeout=soon", "'RequestTimeout'")]
    [InlineData("etcd://user:secret@a/b", "endpoint 'a/b'")]
    [InlineData("http://user:secret@a", "endpoint 'a'")]
    [InlineData("etcd://", "EndPoints is empty")]
    public void An_invalid_connection_string_is_rejected_without_revealing_its_password(string text, string named)
    {
        RaftKvException wrong = Assert.Throws<RaftKvException>(() => new RaftKvClient(text));
        Assert.Equal(RaftKvError.InvalidOptions, wrong.Error);
        Assert.Contains(named, wrong.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", wrong.Message, StringComparison.Ordinal);
    }
}
