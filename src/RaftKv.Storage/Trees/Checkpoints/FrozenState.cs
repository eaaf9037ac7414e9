using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>What a checkpoint is made of, fixed between two transactions.</summary>
/// <param name="State">The trees.</param>
/// <param name="Free">The pages that are free in it.</param>
/// <param name="FreeListPages">Where that is written.</param>
/// <param name="PageCount">How many pages the file has.</param>
/// <param name="Written">Pages that were written before, which the system may still hold.</param>
/// <param name="Ahead">The last piece of pages that was being written when it was fixed.</param>
internal sealed record FrozenState(
    TreeState State, PageBitmap Free, List<uint> FreeListPages, uint PageCount, IReadOnlyList<(uint First, uint Last)> Written, long Ahead);
