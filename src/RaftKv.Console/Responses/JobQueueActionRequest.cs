namespace RaftKv.WebConsole.Responses;

/// <summary>The job, queue or item to change.</summary>
/// <param name="Name">The name of the job or queue.</param>
/// <param name="Id">The item's ID.</param>
/// <param name="FencingToken">The run that the user saw, so that a later run is not canceled in its place.</param>
/// <param name="Group">The group of a queue.</param>
internal sealed record JobQueueActionRequest(string? Name, string? Id, long? FencingToken, string? Group);
