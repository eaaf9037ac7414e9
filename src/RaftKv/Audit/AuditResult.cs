namespace RaftKv.Audit;

/// <summary>How an audited action ended. The names appear in the log.</summary>
internal enum AuditResult
{
    Succeeded,

    /// <summary>The caller lacks the credentials or the permission.</summary>
    Denied,

    /// <summary>The action had no effect.</summary>
    Failed,

    /// <summary>The action may have had an effect, such as a write that timed out or a download that broke off.</summary>
    Unknown,
}
