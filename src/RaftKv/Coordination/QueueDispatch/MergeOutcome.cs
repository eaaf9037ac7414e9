namespace RaftKv.Coordination;

/// <summary>What has become of an <see cref="OfferedCompletion"/>.</summary>
internal enum MergeOutcome
{
    /// <summary>It was not sent, was refused, or its conditions were false. It must be sent alone.</summary>
    NotCompleted,

    Completed,

    /// <summary>The transaction has run or may have, but there is no result for this part of it.</summary>
    ResponseLost,
}
