namespace RaftKv;

/// <summary>Options for a delete.</summary>
public sealed class DeleteOptions
{
    /// <summary>Whether to return the deleted key-value pairs.</summary>
    /// <value>
    /// Default false, which avoids reading and sending the old values. If the response would exceed 32 MiB, the delete fails with
    /// <see cref="RaftKvError.AnswerTooLarge"/>.
    /// </value>
    public bool ReturnPrevious { get; init; }
}
