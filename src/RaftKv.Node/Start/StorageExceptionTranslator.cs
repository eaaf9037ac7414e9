using RaftKv.Storage;

namespace RaftKv.Node.Start;

/// <summary>Opens parts of a node.</summary>
internal static class StorageExceptionTranslator
{
    /// <inheritdoc cref="Run{T}"/>
    public static void Run(Action action) => Run(() =>
    {
        action();
        return true;
    });

    /// <summary>Converts a storage exception to a RaftKvException with the same message.</summary>
    public static T Run<T>(Func<T> operation)
    {
        try
        {
            return operation();
        }
        catch (StorageException e)
        {
            throw new RaftKvException(e.Message, WriteOutcome.NotApplied, null, e) { Error = RaftKvError.Storage };
        }
    }
}
