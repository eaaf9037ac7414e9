using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// For tests: gives one reader copies of its pages, and overwrites each copy when its pin ends. A late read then always sees wrong bytes, and not
/// only if another thread happens to reuse the frame.
/// </summary>
/// <param name="pageSizeBytes">The store's page size.</param>
/// <param name="poisonedCopies">The overwritten copies of all readers of the store, oldest first.</param>
internal sealed unsafe class PoisoningPageCopies(int pageSizeBytes, ConcurrentQueue<byte[]> poisonedCopies)
{
    public const byte Poison = 0xDB;

    // A copy that was reused immediately would often receive the same page again.
    private const int PoisonedCopiesMin = 256;

    private readonly Dictionary<uint, byte[]> _copiesOfAccess = [];
    private byte[]? _keptCopy;

    public byte* Copy(uint page, byte* frame)
    {
        if (_copiesOfAccess.TryGetValue(page, out byte[]? copy))
            return AddressOf(copy);
        if (poisonedCopies.Count <= PoisonedCopiesMin || !poisonedCopies.TryDequeue(out copy))
            copy = GC.AllocateUninitializedArray<byte>(pageSizeBytes, pinned: true);
        new ReadOnlySpan<byte>(frame, pageSizeBytes).CopyTo(copy);
        _copiesOfAccess.Add(page, copy);
        return AddressOf(copy);
    }

    /// <summary>Overwrites the copies of the previous access, except the one that was kept pinned.</summary>
    public void BeginAccess() => EndAccess(_keptCopy is null ? null : AddressOf(_keptCopy));

    /// <summary>Overwrites all copies, except the one at an address.</summary>
    public void EndAccess(byte* keptAddress = null)
    {
        if (_keptCopy is { } previouslyKept)
        {
            _keptCopy = null;
            KeepOrPoison(previouslyKept, keptAddress);
        }
        foreach (byte[] copy in _copiesOfAccess.Values)
            KeepOrPoison(copy, keptAddress);
        _copiesOfAccess.Clear();
    }

    private static byte* AddressOf(byte[] copy) => (byte*)Unsafe.AsPointer(ref copy[0]);

    private void KeepOrPoison(byte[] copy, byte* keptAddress)
    {
        if (AddressOf(copy) == keptAddress)
        {
            _keptCopy = copy;
            return;
        }
        copy.AsSpan().Fill(Poison);
        poisonedCopies.Enqueue(copy);
    }
}
