namespace RaftKv.WebConsole.Answers;

/// <summary>An error response.</summary>
internal sealed class ErrorAnswer
{
    public required string Error { get; init; }

    /// <summary>Whether the request may have been applied despite the error.</summary>
    public bool MayHaveHappened { get; init; }

    /// <summary>Whether the operator can override the refusal with <see cref="OperatorParameters.Force"/>.</summary>
    public bool MayBeForced { get; init; }
}

/// <summary>The response to a successful change.</summary>
internal sealed record DoneAnswer(string Text, long? Revision = null);
