namespace RaftKv.Hosting;

/// <summary>Processes the items of a queue. Register it with <see cref="QueueExtensions.AddQueueHandler"/>.</summary>
/// <typeparam name="T">The type of the items, which are stored as JSON.</typeparam>
/// <remarks>Each delivery resolves the handler from a new dependency injection scope.</remarks>
public interface IQueueHandler<T>
{
    /// <summary>Processes one item.</summary>
    /// <param name="delivery">The item, its attempt number, and the writes to commit together with the completion.</param>
    /// <param name="cancellationToken">Canceled when this replica loses the item, or the attempt or the shutdown has timed out.</param>
    /// <remarks>
    /// Returning completes the item, unless the token was canceled, or you have postponed the item or made it a dead letter. An exception is logged,
    /// and the item is retried with backoff or becomes a dead letter.
    /// </remarks>
    Task HandleAsync(QueueDelivery<T> delivery, CancellationToken cancellationToken);
}
