using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Client.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>A write is called applied only if it is, and unknown only if it may have been sent to somebody who listened.</summary>
[Collection(nameof(WaitingTests))]
public sealed class OutcomeTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task A_request_that_is_too_large_for_the_server_is_refused(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        foreach (int bytes in (int[])[1_600_000, 3_000_000, 40_000_000])
        {
            InvalidRequestException refused = await Assert.ThrowsAsync<InvalidRequestException>(
                async () => await store.PutAsync("huge"u8.ToArray(), new byte[bytes]));
            Assert.Equal(RequestError.RequestTooLarge, refused.Error);
        }
        Assert.Null(await store.GetAsync("huge"));
    }

    [Long]
    [Theory]
    [InlineData("too many connections", RaftKvError.Busy, WriteOutcome.Unknown)]
    [InlineData("grpc: trying to send message larger than max (9 vs. 8)", RaftKvError.AnswerTooLarge, WriteOutcome.Applied)]
    public async Task ResourceExhausted_reports_a_write_as_applied_only_if_the_response_was_too_large(
        string text, RaftKvError error, WriteOutcome outcome)
    {
        await using ScriptedKeys server = await ScriptedKeys.StartAsync(_ => Task.FromResult(new Status(StatusCode.ResourceExhausted, text)));
        await using RaftKvClient client = TestClient.Connect(server.Address);
        RaftKvException failed = await Assert.ThrowsAsync<RaftKvException>(async () => await client.PutAsync("a", "1"));
        Assert.Equal((error, outcome), (failed.Error, failed.Outcome));
        Assert.Equal(outcome == WriteOutcome.Unknown, failed.Message.EndsWith(". The write may have happened.", StringComparison.Ordinal));
        Assert.Single(server.Requests);
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task A_conditional_transaction_whose_response_is_too_large_has_an_unknown_outcome(Home home)
    {
        await (await homes.OpenAsync(home)).PutAsync("refused/large", new string('x', 200_000));
        Uri address = await homes.AddressAsync(home);
        await using RaftKvClient client = TestClient.Connect(address.Authority, static options => options.AnswerBytesMax = 100_000);
        Transaction swap = Transaction.When(Compare.Version("refused/large").Equal(0))
            .Then(Operation.Put("refused/large", "")).Else(Operation.Get("refused/large"));

        RaftKvException failed = await Assert.ThrowsAsync<RaftKvException>(async () => await client.TransactAsync(swap));

        Assert.Equal((RaftKvError.AnswerTooLarge, WriteOutcome.Unknown), (failed.Error, failed.Outcome));
    }

    [Long]
    [Fact]
    public async Task Writes_skip_endpoints_that_drop_connection_attempts_or_are_frozen()
    {
        Uri live = await homes.AddressAsync(Home.Server);
        using DeafPort deaf = new();
        using TcpListener frozen = new(IPAddress.Loopback, 0);
        frozen.Start();
        await using RaftKvClient client = TestClient.Connect($"{deaf.Address},{frozen.LocalEndpoint},{live.Authority}");
        for (int i = 0; i < 20; i++)
            await client.PutAsync("passed", $"{i}");
        Assert.Equal(20, (await client.GetAsync("passed"))!.Version);
    }

    [Long]
    [Fact]
    public async Task A_write_that_times_out_before_any_endpoint_responds_is_not_applied()
    {
        using DeafPort deaf = new();
        using TcpListener frozen = new(IPAddress.Loopback, 0);
        frozen.Start();
        foreach (string endPoints in (string[])[$"{deaf.Address}", $"{frozen.LocalEndpoint}", $"{deaf.Address},{frozen.LocalEndpoint}"])
        {
            await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = endPoints, RequestTimeout = TimeSpan.FromSeconds(0.3) });
            RaftKvException failed = await Assert.ThrowsAsync<RaftKvException>(async () => await client.PutAsync("a", "1"));
            Assert.Equal((RaftKvError.Timeout, WriteOutcome.NotApplied), (failed.Error, failed.Outcome));
        }
    }

    [Fact]
    public async Task An_unresponsive_address_of_a_host_name_does_not_block_dialing_the_next_address()
    {
        using DeafPort deaf = new();
        IPAddress other = IPAddress.Parse("127.0.0.2");
        using TcpListener listener = new(other, deaf.Address.Port);
        listener.Start();
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        using Socket socket = await ParallelSocketDialer.DialAsync(
            [IPAddress.Loopback, IPAddress.Parse("127.0.0.3"), other], deaf.Address.Port, timeout.Token);
        Assert.Equal(listener.LocalEndpoint, socket.RemoteEndPoint);
    }
}
