using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="CommitMessageCoalescer"/>: the commit index is sent with the next message if no caller waits for it.</summary>
public sealed class CommitMessageCoalescerTests : IDisposable
{
    private static readonly MessageHeader Header = new(default, new NodeId(1), new NodeId(2), new Term(1));
    private static readonly Heartbeat Commit = new() { Header = Header, Commit = new LogIndex(1), Round = 0 };
    private static readonly Heartbeat Other = new() { Header = Header, Commit = new LogIndex(1), Round = 1 };
    private static readonly TimeSpan Millisecond = TimeSpan.FromMilliseconds(1);

    private readonly ManualTime _time = new();
    private readonly CommitMessageCoalescer _delay;
    private int _timeOuts;

    public CommitMessageCoalescerTests() => _delay = new CommitMessageCoalescer(_time, () => _timeOuts++);

    [Theory]
    [InlineData(1, 100 - CommitMessageCoalescer.QuickFollowUpsBeforeDelaying)]
    [InlineData(2, 100 - CommitMessageCoalescer.QuickFollowUpsBeforeDelaying)]
    [InlineData(3, 0)]
    [InlineData(50, 0)]
    public void A_commit_message_is_delayed_only_while_messages_are_frequent(int milliseconds, int delayed)
    {
        Assert.Equal(delayed, Write(100, milliseconds * Millisecond));
        Assert.Equal(0, _timeOuts);
    }

    [Fact]
    public void The_timer_sends_the_last_commit_message_and_later_ones_are_not_delayed()
    {
        Write(100, Millisecond);
        Assert.True(_delay.ShouldDelay(Commit));
        _time.Advance(CommitMessageCoalescer.DelayMax);
        Assert.Equal(1, _timeOuts);
        Assert.False(_delay.ShouldDelay(Other));
        Assert.Equal(0, Write(CommitMessageCoalescer.QuickFollowUpsBeforeDelaying, Millisecond));
    }

    [Fact]
    public void A_second_commit_message_in_a_row_and_a_quiesce_heartbeat_are_never_delayed()
    {
        Write(100, Millisecond);
        Assert.True(_delay.ShouldDelay(Commit));
        Assert.False(_delay.ShouldDelay(Commit));
        Assert.False(_delay.ShouldDelay(Other));
        Assert.False(_delay.ShouldDelay(new Heartbeat { Header = Header, Commit = new LogIndex(1), Round = 0, Quiesce = true }));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_peer_that_forwarded_a_request_within_a_second_gets_the_commit_index_immediately(bool wrote)
    {
        Write(100, Millisecond);
        Message response = wrote
            ? new ProposeResponse { Header = Header, Session = 1, Results = default }
            : new ReadIndexResponse { Header = Header, Session = 1, Sequence = 1, Index = new LogIndex(1) };
        Assert.False(_delay.ShouldDelay(response));
        Assert.Equal(0, Write(1000, Millisecond));
        Assert.Equal(10, Write(10, Millisecond));
    }

    public void Dispose() => _delay.Dispose();

    // Returns how many commit messages were delayed.
    private int Write(int writes, TimeSpan pause)
    {
        int delayed = 0;
        for (int write = 0; write < writes; write++)
        {
            delayed += _delay.ShouldDelay(Commit) ? 1 : 0;
            _time.Advance(pause);
            Assert.False(_delay.ShouldDelay(Other));
        }
        return delayed;
    }
}
