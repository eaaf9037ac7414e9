namespace RaftKv.Raft.Tests.Schedules;

/// <summary>The features of one random schedule. The seed turns features off at random, so that runs differ in kind (swarm testing).</summary>
internal sealed class ScheduleOptions
{
    public required ScheduleBias ScheduleBias { get; init; }

    public required int Members { get; init; }

    public required int Steps { get; init; }

    public required double Loss { get; init; }

    public required double Repeat { get; init; }

    public required bool Reorder { get; init; }

    public required bool Crashes { get; init; }

    public required bool Partitions { get; init; }

    public required bool Changes { get; init; }

    public required bool Compactions { get; init; }

    /// <summary>Whether lease reads are on. Leases need synchronized clocks, so all members then tick together.</summary>
    public required bool LeaseReads { get; init; }

    public required bool Wipes { get; init; }

    public required bool Witness { get; init; }

    public required bool Transfers { get; init; }

    public required bool SlowDisks { get; init; }

    public required bool PreVote { get; init; }

    public required bool CheckQuorum { get; init; }

    public required long EntryWindowBytes { get; init; }

    public required int InflightMessagesMax { get; init; }

    public required int MessageBytesMax { get; init; }

    /// <summary>Whether damaged copies of messages arrive too.</summary>
    public required bool Damage { get; init; }

    /// <summary>Whether idle groups quiesce.</summary>
    public required bool Quiesces { get; init; }

    /// <summary>Whether Readys are returned for reuse.</summary>
    public required bool HandsBack { get; init; }

    /// <summary>Whether members audit their whole log before each Ready.</summary>
    public required bool Audits { get; init; }

    /// <summary>Whether restarted members support newer formats than before.</summary>
    public required bool Upgrades { get; init; }

    /// <summary>Whether followers may commit their own writes, if the group has three voters.</summary>
    public required bool Reports { get; init; }

    /// <summary>Returns the trace command that creates a group with these options.</summary>
    public string ToCommand(ulong seed)
    {
        List<string> words = [$"nodes {Members} seed={seed} machines=slow uncommitted=4000 page=300"];
        words.AddRange([$"window={EntryWindowBytes}", $"message={MessageBytesMax}", $"inflight={InflightMessagesMax}"]);
        if (SlowDisks)
            words.Add("disks=slow");
        if (Quiesces)
            words.Add("quiesce=2");
        if (!HandsBack)
            words.Add("handback=off");
        if (!Audits)
            words.Add("audit=off");
        if (Upgrades)
            words.Add("upgrades=on");
        if (!PreVote)
            words.Add("prevote=off");
        if (!CheckQuorum)
            words.Add("checkquorum=off");
        if (LeaseReads)
            words.Add("leases=on drift=0");
        bool reports = Reports && Members == 3 && !Upgrades;
        if (reports)
            words.Add("library=4 reports=on");
        if (Wipes || reports)
            words.Add("incarnations=on");
        if (Witness && Members > 1)
            words.Add("witness=2");
        return string.Join(' ', words);
    }

    public static ScheduleOptions Draw(SplittableRandom random)
    {
        ScheduleBias bias = (ScheduleBias)random.Fork("temper").Next(4);
        // Disk wipes exclude witnesses, because the wiped disk may have had the only copy of an entry.
        bool wipesDuringChanges = random.Fork("wipes during changes").Chance(0.15);
        bool wipes = (random.Chance(0.4) && bias != ScheduleBias.Splitting) || wipesDuringChanges;
        return new ScheduleOptions
        {
            ScheduleBias = bias,
            Quiesces = random.Fork("quiesce").Chance(0.3),
            Audits = random.Fork("audit").Chance(0.25),
            HandsBack = random.Fork("hand back").Chance(0.75),
            Upgrades = random.Fork("upgrades").Chance(0.1),
            Reports = random.Fork("reports").Chance(0.5),
            Damage = random.Chance(0.3),
            Members = random.Chance(0.1) ? 1 : 3 + 2 * random.Next(3),
            Steps = 300 + random.Next(900),
            Loss = random.Chance(0.5) ? random.NextDouble() * 0.3 : 0,
            Repeat = random.Chance(0.5) ? random.NextDouble() * 0.3 : 0,
            Reorder = random.Chance(0.5),
            Crashes = random.Chance(0.7),
            Partitions = random.Chance(0.6),
            Changes = ((random.Chance(0.8) || bias == ScheduleBias.Splitting) && !wipes) || wipesDuringChanges,
            Compactions = random.Chance(0.5),
            LeaseReads = random.Chance(bias == ScheduleBias.Lagging ? 0.6 : 0.3),
            Wipes = wipes,
            Witness = random.Chance(0.2) && !wipes,
            Transfers = random.Chance(bias == ScheduleBias.Lagging ? 0.8 : 0.4),
            SlowDisks = random.Chance(bias == ScheduleBias.Deposing ? 0.8 : 0.6),
            PreVote = random.Chance(bias == ScheduleBias.Lagging ? 0.5 : 0.8),
            CheckQuorum = random.Chance(bias == ScheduleBias.Splitting ? 0.6 : 0.8),
            EntryWindowBytes = random.Chance(0.5) ? 0 : 1 << 20,
            InflightMessagesMax = random.Chance(0.3) ? 1 : 16,
            MessageBytesMax = random.Chance(0.3) ? 1 : 400,
        };
    }
}
