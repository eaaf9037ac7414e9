using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;

namespace RaftKv.Raft.Tests.Log;

/// <summary>
/// Tests that <see cref="LogInvariantChecker"/> (<see cref="RaftOptions.Audit"/>) detects corruption before the core produces output.
/// </summary>
public sealed class LogInvariantCheckerTests
{
    [Fact]
    public void Modifying_a_payload_after_proposing_it_faults_the_member()
    {
        RaftCore core = NewLeader(audit: true);
        byte[] payload = [1, 2, 3];
        core.Propose(1, payload);
        core.TakeReady();
        payload[1] ^= 1;
        core.Propose(2, new byte[1]);
        Ready ready = core.TakeReady();
        CoreFaulted fault = Assert.IsType<CoreFaulted>(Assert.Single(ready.Events.ToArray()));
        Assert.Contains("isPayloadUnchanged", fault.Reason, StringComparison.Ordinal);
        Assert.Null(ready.Persist);
        Assert.True(ready.SendNow.IsEmpty && ready.Apply.IsEmpty);
        Assert.Equal(ProposeStatus.Faulted, core.Propose(3, payload).Status);
    }

    [Fact]
    public void A_modified_payload_is_not_detected_without_the_audit()
    {
        RaftCore core = NewLeader(audit: false);
        byte[] payload = [1, 2, 3];
        core.Propose(1, payload);
        core.TakeReady();
        payload[1] ^= 1;
        core.Propose(2, new byte[1]);
        Assert.NotNull(core.TakeReady().Persist);
    }

    [Fact]
    public void The_audit_detects_a_replaced_committed_entry()
    {
        RaftLog log = LogOf(1, 1, 2);
        LogInvariantChecker audit = new();
        audit.Run(log, new LogIndex(2));
        log.TruncateFrom(new LogIndex(2));
        Append(log, 3);
        Assert.Throws<InvariantViolationException>(() => audit.Run(log, new LogIndex(2)));
    }

    [Fact]
    public void An_entry_that_was_not_committed_may_be_replaced()
    {
        RaftLog log = LogOf(1, 1, 2);
        LogInvariantChecker audit = new();
        audit.Run(log, new LogIndex(1));
        log.TruncateFrom(new LogIndex(2));
        Append(log, 3);
        audit.Run(log, new LogIndex(2));
        log.CompactTo(new LogPosition(new Term(3), new LogIndex(2)));
        audit.Run(log, new LogIndex(2));
    }

    [Fact]
    public void The_audit_detects_a_configuration_without_a_log_entry()
    {
        RaftLog log = LogOf(1, 1);
        ConfigurationHistory history = new(new RaftRestore { Configuration = Configuration.Of(1) });
        history.CheckInvariants(log);
        history.Append(new LogIndex(2), Configuration.Of(1, 2));
        Assert.Throws<InvariantViolationException>(() => history.CheckInvariants(log));
    }

    private static RaftLog LogOf(params long[] terms)
    {
        RaftLog log = new(new RaftRestore { Configuration = Configuration.Of(1) });
        foreach (long term in terms)
            Append(log, term);
        return log;
    }

    private static void Append(RaftLog log, long term) =>
        log.Append(
            new Entry(new LogPosition(new Term(term), log.LastIndex.Next), EntryKind.Command, new byte[] { (byte)term }), new EntryChunkPool(1));

    private static RaftCore NewLeader(bool audit)
    {
        RaftCore core = new(
            new RaftOptions { Self = new NodeId(1), Audit = audit },
            new RaftRestore { Configuration = Configuration.Of(1) },
            new SplittableRandom(1));
        while (core.Role != Role.Leader || core.HasReady)
        {
            core.Tick();
            while (core.HasReady)
                core.Persisted(core.TakeReady().Number);
        }
        return core;
    }
}
