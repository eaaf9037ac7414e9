using Microsoft.Extensions.Logging;

namespace RaftKv.Coordination;

/// <summary>Log messages of partitions. Event IDs are unique across the library, and never reused.</summary>
internal static partial class PartitionLog
{
    [LoggerMessage(650, LogLevel.Information, "This replica's share of the partitions {Name} is {Share} of {Count}")]
    public static partial void ShareChanged(ILogger logger, string name, int share, int count);

    [LoggerMessage(651, LogLevel.Warning, "This replica has lost partition {Index} of {Name}: {Reason}. Further losses are not logged for 5 s")]
    public static partial void Lost(ILogger logger, int index, string name, string reason);

    [LoggerMessage(652, LogLevel.Error, "Partition {Index} of {Name} has failed, and runs again in {Delay}")]
    public static partial void Failed(ILogger logger, int index, string name, TimeSpan delay, Exception failure);

    [LoggerMessage(653, LogLevel.Warning, "Partition {Index} of {Name} threw an exception after its token was canceled")]
    public static partial void FailedAfterCancellation(ILogger logger, int index, string name, Exception failure);

    [LoggerMessage(654, LogLevel.Warning, "The partitions {Name} cannot use the store, and keep trying: {Reason}")]
    public static partial void Unavailable(ILogger logger, string name, string reason, Exception? unexpected);

    [LoggerMessage(655, LogLevel.Warning,
        "The replicas disagree about the count of the partitions {Name}: this one has {Count}, and {Replica} has {OtherCount}. Only those with the "
        + "oldest replica's count of {EffectiveCount} run partitions. Give all replicas the same count")]
    public static partial void CountsDiffer(ILogger logger, string name, int count, string replica, int otherCount, int effectiveCount);

    [LoggerMessage(656, LogLevel.Warning,
        "The replica {Replica} has not taken its share of the partitions {Name} for {TimeToLive}, so the others take it until that replica responds")]
    public static partial void ReplicaPassedOver(ILogger logger, string replica, string name, TimeSpan timeToLive);

    [LoggerMessage(657, LogLevel.Warning,
        "Partition {Index} of {Name} is still running {StopTimeout} after its token was canceled. It can no longer commit, and may start elsewhere. "
        + "Make the method end when its token is canceled")]
    public static partial void Abandoned(ILogger logger, int index, string name, TimeSpan stopTimeout);
}
