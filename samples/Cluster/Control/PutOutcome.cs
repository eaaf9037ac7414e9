namespace RaftKv.Samples.Cluster.Control;

/// <summary>What a writer knows about its put.</summary>
internal enum PutOutcomeKind
{
    Acknowledged,

    /// <summary>The put was not applied and never will be, so it is safe to retry.</summary>
    NotApplied,

    /// <summary>The put may have been applied, so a retry could apply it twice.</summary>
    Unknown,
}

/// <summary>The result of one put: the revision if it was acknowledged, otherwise the reason.</summary>
internal sealed record PutOutcome(PutOutcomeKind Kind, long Revision, string Reason);
