using System.Runtime.CompilerServices;
using RaftKv.Coordination;

namespace RaftKv;

/// <summary>Reports whether a store continues the data of another cluster.</summary>
public static class RestoreExtensions
{
    /// <summary>Returns the revision at which the store began after its last restore, or after a new cluster was last forced.</summary>
    /// <param name="store">A member, a client or an <see cref="IKeyValueStoreDecorator"/> of one. Any authenticated user may ask.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>
    /// The revision. Changes up to and including it were made in the original cluster. Null if the store has no record of a restore, as with etcd.
    /// </returns>
    /// <exception cref="RaftKvException">The store is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public static async ValueTask<long?> GetRestoreRevisionAsync(this IKeyValueStore store, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return await StoreContext.Of(store).ReadRestoreAsync(cancellationToken).InPlace() is { Revision: > 0 } restore ? restore.Revision : null;
    }
}
