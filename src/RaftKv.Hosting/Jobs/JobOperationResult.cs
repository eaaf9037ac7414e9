namespace RaftKv.Hosting.Jobs;

/// <summary>The result of an operation on a job.</summary>
/// <param name="Outcome">Whether the operation took effect.</param>
/// <param name="Message">What happens next, or why nothing was changed.</param>
internal sealed record JobOperationResult(JobOperationOutcome Outcome, string Message);

internal enum JobOperationOutcome
{
    Done,
    NotFound,
    Refused,
}
