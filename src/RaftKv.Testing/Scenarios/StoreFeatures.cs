namespace RaftKv.Testing.Scenarios;

/// <summary>Optional parts and limits of the store that a scenario turns on.</summary>
[Flags]
internal enum StoreFeatures
{
    None = 0,

    /// <summary>The session table holds three sessions, so writers evict each other.</summary>
    FewSessions = 1,

    /// <summary>The memory budget allows one large response for each batch, and requests time out early.</summary>
    TightMemoryBudget = 2,

    /// <summary><see cref="StoreOptionsBase.HistoryBytesMax"/> is a few kilobytes.</summary>
    BoundedHistory = 4,

    /// <summary>Two members in three keep their log in a log store, as with <see cref="MemberOptionsBase.OpenLog"/>.</summary>
    LogStores = 8,
}
