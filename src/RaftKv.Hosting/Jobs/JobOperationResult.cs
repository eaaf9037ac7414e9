namespace RaftKv.Hosting.Jobs;

/// <summary>The result of an operation on a job.</summary>
/// <param name="Outcome">Whether the operation took effect.</param>
/// <param name="Message">What happens next, or why nothing was changed.</param>
/// <param name="Warning">How replicas of an earlier release limit the effect, or null.</param>
internal sealed record JobOperationResult(JobOperationOutcome Outcome, string Message, string? Warning = null);

internal enum JobOperationOutcome
{
    Done,
    NotFound,
    Refused,
}
