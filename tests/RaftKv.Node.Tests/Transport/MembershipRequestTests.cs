using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="MembershipServer"/>: which nodes may request which changes, and the wire format.</summary>
public sealed class MembershipRequestTests : IAsyncDisposable
{
    private static readonly EndPoint Somewhere = new DnsEndPoint("db4", 7004);

    private readonly List<TcpMember> _open = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void Every_change_round_trips_and_malformed_requests_are_rejected()
    {
        foreach (MembershipChange change in Changes())
        {
            byte[] body = new MembershipRequest(new GroupId(7), change).Encode();
            MembershipRequest? read = MembershipRequest.Decode(body);
            Assert.Equal((new GroupId(7), change.ToString()), (read!.Group, read.Change.ToString()));
            for (int length = 0; length < body.Length; length++)
                Assert.Null(MembershipRequest.Decode(body.AsSpan(0, length)));
        }
        byte[] unknown = new MembershipRequest(new GroupId(7), MembershipChange.Remove(new NodeId(4))).Encode();
        foreach (byte kind in (byte[])[0, 6, 7, 255])
        {
            unknown[8] = kind;
            Assert.Null(MembershipRequest.Decode(unknown));
        }
    }

    [Fact]
    public void A_response_round_trips_and_random_bytes_do_not_throw()
    {
        MembershipResponse response = new(MembershipResponseStatus.NotLeader, new NodeId(3), "db3:7003", "Member 2 does not lead.");
        Assert.Equal(response, MembershipResponse.Decode(response.Encode()));
        SplittableRandom random = new(5);
        for (int round = 0; round < 2000; round++)
        {
            byte[] bytes = new byte[random.Next(60)];
            for (int i = 0; i < bytes.Length; i++)
                bytes[i] = (byte)random.Next(256);
            _ = MembershipResponse.Decode(bytes);
            _ = MembershipRequest.Decode(bytes);
        }
    }

    [Fact]
    public async Task A_non_member_may_request_only_its_own_addition()
    {
        Desk desk = new();
        TcpMember two = Member(new TcpMember(2) { Membership = desk });
        TcpMember four = Member(new TcpMember(4));
        two.Start((1, Somewhere));
        TcpTransport outsider = four.Start();
        foreach (MembershipChange change in Changes())
        {
            MembershipCallResult reply = await outsider.SendMembershipRequestAsync(
                NodeId.None, two.Address, new MembershipRequest(default, change), Token);
            bool isOwnAddition = change.IsAdditionOf(new NodeId(4));
            Assert.Equal(isOwnAddition ? MembershipResponseStatus.Done : null, reply.Response?.Status);
            if (!isOwnAddition)
                Assert.Contains("only request to be added itself", reply.FailureReason, StringComparison.Ordinal);
        }
        Assert.Equal(3, desk.Requested.Count);
        Assert.Empty(two.Received.Knocks);
    }

    [Fact]
    public async Task A_request_without_a_response_reports_whether_it_was_sent()
    {
        Desk desk = new() { IsSilent = true };
        TcpMember two = Member(new TcpMember(2) { Membership = desk });
        TcpMember one = Member(new TcpMember(1));
        two.Start((1, one.Address));
        TcpTransport requesting = one.Start((2, two.Address));
        MembershipRequest request = new(default, MembershipChange.Remove(new NodeId(3)));
        using CancellationTokenSource timeout = CancellationTokenSource.CreateLinkedTokenSource(Token);

        Task<MembershipCallResult> pending = requesting.SendMembershipRequestAsync(two.Id, two.Address, request, timeout.Token);
        await desk.WasRequested.WaitAsync(Token);
        await timeout.CancelAsync();
        MembershipCallResult silent = await pending;
        MembershipCallResult other = await requesting.SendMembershipRequestAsync(new NodeId(3), two.Address, request, Token);

        Assert.Equal((true, null), (silent.MayHaveBeenDelivered, silent.Response));
        Assert.False(other.MayHaveBeenDelivered);
        Assert.Contains("it looks for member 3, this is member 2", other.FailureReason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stopped_transport_reports_that_a_request_was_not_sent()
    {
        TcpMember two = Member(new TcpMember(2) { Membership = new Desk() });
        TcpMember one = Member(new TcpMember(1));
        two.Start((1, one.Address));
        TcpTransport stopped = one.Start((2, two.Address));
        await stopped.DisposeAsync();
        MembershipCallResult reply = await stopped.SendMembershipRequestAsync(
            two.Id, two.Address, new MembershipRequest(default, MembershipChange.Remove(new NodeId(3))), Token);
        Assert.Equal((false, null), (reply.MayHaveBeenDelivered, reply.Response));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (TcpMember member in _open)
            await member.DisposeAsync();
    }

    private static MembershipChange[] Changes() =>
    [
        MembershipChange.Add(new NodeId(4), Somewhere),
        MembershipChange.AddLearner(new NodeId(4), Somewhere),
        MembershipChange.AddWitness(new NodeId(4), Somewhere),
        MembershipChange.Add(new NodeId(5), Somewhere),
        MembershipChange.Remove(new NodeId(4)),
        MembershipChange.Replace(new NodeId(1), new NodeId(4), Somewhere),
        MembershipChange.Promote(new NodeId(4)),
        MembershipChange.Demote(new NodeId(4)),
        MembershipChange.Move(new NodeId(4), Somewhere),
    ];

    private TcpMember Member(TcpMember member)
    {
        _open.Add(member);
        return member;
    }

    private sealed class Desk : IMembershipHandler
    {
        private readonly TaskCompletionSource _wasRequested = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public List<MembershipRequest> Requested { get; } = [];

        public Task WasRequested => _wasRequested.Task;

        public bool IsSilent { get; init; }

        public async Task<MembershipResponse> HandleRequestAsync(MembershipRequest request)
        {
            lock (Requested)
                Requested.Add(request);
            _wasRequested.TrySetResult();
            if (IsSilent)
                await new TaskCompletionSource().Task;
            return new MembershipResponse(MembershipResponseStatus.Done, new NodeId(2), "", "");
        }
    }
}
