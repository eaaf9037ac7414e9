namespace RaftKv.Node.Driver.Serving;

internal enum FindingKind
{
    None,
    MustStop,

    /// <summary>A peer has proved that the list of members is outdated, before this member has served on it.</summary>
    ListOutdated,

    /// <summary>The state has just turned out to be damaged, or to differ from the majority's.</summary>
    StateUntrusted,

    /// <summary>A former witness has stopped responding.</summary>
    TrialBegun,

    /// <summary>A leader has lasted without the former witness.</summary>
    TrialPassed,
}
