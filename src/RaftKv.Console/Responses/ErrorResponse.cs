namespace RaftKv.WebConsole.Responses;

/// <summary>An error response.</summary>
internal sealed class ErrorResponse
{
    public required string Error { get; init; }

    /// <summary>Whether the request may have been applied despite the error.</summary>
    public bool MayHaveHappened { get; init; }

    /// <summary>Whether the operator can override the refusal with <see cref="AdminActionRequest.Force"/>.</summary>
    public bool MayBeForced { get; init; }
}

/// <summary>The response to a successful change.</summary>
internal sealed record SuccessResponse(string Text, long? Revision = null);
