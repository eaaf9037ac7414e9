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

    /// <summary>Converts a storage exception to a RaftKvException.</summary>
    public static T Run<T>(Func<T> operation)
    {
        try
        {
            return operation();
        }
        catch (StorageException e)
        {
            throw new RaftKvException(DirectoryErrors.Describe(e), WriteOutcome.NotApplied, null, e) { Error = RaftKvError.Storage };
        }
    }
}
