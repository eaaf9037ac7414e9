namespace RaftKv.Node.Start;

/// <summary>What a starting member does next.</summary>
internal enum StartAction
{
    /// <summary>Goes on to the next stage. If no stage says otherwise, the member continues from its log.</summary>
    Resume,
    Bootstrap,
    ListenFirst,
    AskPeers,
    Join,
    Discover,
    Repair,
    FinishOperation,
    Refuse,
}

/// <summary>Why a start does something out of the ordinary. <see cref="StartPolicy"/> explains each reason.</summary>
internal enum StartReason
{
    None,
    ServerData,
    LocalStore,
    MisplacedDirectory,
    MissingMembers,
    UnfinishedRestore,
    UnreadableIdentity,
    UnreadableBinding,
    PartialDirectory,
    OtherCluster,
    OtherMember,
    LogIsInCustomStore,
    LogIsInOtherFolder,
    LogOfOtherMember,
    SplitLog,
    LogNotAtItsLocation,
    UnownedLog,
    UnfinishedForce,
    LostLog,
    LostIdentity,
    UnreadableLog,
    LostWrites,
    DialedByCluster,
    BootstrappedAlone,
    UnknownMembers,
    SecondCluster,
    LostEntries,
    CheckpointHasEntries,
    DamagedState,
    LostState,
    StateAheadOfLog,
    SecondLeader,
    UnsupportedFormat,
}

/// <summary>A decision of <see cref="StartPolicy"/>.</summary>
internal readonly record struct StartPlan(StartAction Action, StartReason Reason = StartReason.None)
{
    public bool IsRefusal => Action == StartAction.Refuse;

    /// <summary>Adds a later stage. The result is the first refusal, or else the first repair, or else the first unusual step.</summary>
    public StartPlan Then(StartPlan next) => next.Weight > Weight ? next : this;

    private int Weight => Action switch
    {
        StartAction.Resume => Reason == StartReason.None ? 0 : 1,
        StartAction.Repair => 3,
        StartAction.Refuse => 4,
        _ => 2,
    };

    /// <summary>Returns words such as "repair (lost log)".</summary>
    public override string ToString() => Reason == StartReason.None ? ToWords(Action) : $"{ToWords(Action)} ({ToWords(Reason)})";

    private static string ToWords(Enum name) =>
        string.Concat(name.ToString().Select(static letter => char.IsUpper(letter) ? $" {char.ToLowerInvariant(letter)}" : $"{letter}"))[1..];
}
