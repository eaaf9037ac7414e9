using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Tests;

/// <summary>Clients take most of etcd's errors as proof that nothing was written.</summary>
public sealed class EtcdErrorMapperTests
{
    [Fact]
    public void A_write_in_doubt_is_never_reported_as_refused()
    {
        RaftKvError[] ambiguous = [RaftKvError.NoLeader, RaftKvError.Stopped, RaftKvError.AnswerTooLarge];

        Assert.All(
            Enum.GetValues<RaftKvError>().Except(ambiguous),
            static error => Assert.Equal(
                (error, EtcdErrorStatus.TimedOut),
                (error, EtcdErrorMapper.Translate(new RaftKvException("In doubt.", WriteOutcome.Unknown) { Error = error }, isRead: false))));
    }

    [Fact]
    public void A_write_rejected_as_busy_maps_to_TooManyRequests() => Assert.Equal(
        EtcdErrorStatus.TooManyRequests,
        EtcdErrorMapper.Translate(new RaftKvException("Busy.", WriteOutcome.NotApplied) { Error = RaftKvError.Busy }, isRead: false));
}
