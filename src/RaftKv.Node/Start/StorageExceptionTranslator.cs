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
            throw Translate(e);
        }
    }

    public static RaftKvException Translate(StorageException error) =>
        new(DirectoryErrors.Describe(error), WriteOutcome.NotApplied, null, error) { Error = RaftKvError.Storage };
}
