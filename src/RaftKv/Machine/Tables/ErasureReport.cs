using System.Text;
using RaftKv.Commands;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>What a member has reported about the last erasure.</summary>
/// <param name="Step"><see cref="ErasureStep.Working"/> or <see cref="ErasureStep.Done"/>.</param>
/// <param name="Text">The step's text.</param>
internal sealed record ErasureReport(ErasureStep Step, string Text)
{
    /// <summary>Returns null if the member has not reported yet.</summary>
    public static ErasureReport? Read(MvccReadTransaction view, NodeId member) =>
        view.GetBlob(BlobNames.ForErasureReport(member.Value)) is [var step, .. var text]
            ? new((ErasureStep)step, Encoding.UTF8.GetString(text))
            : null;

    public static void Write(MvccWriteTransaction batch, EraseCommand report) =>
        batch.PutBlob(BlobNames.ForErasureReport(report.MemberId), [(byte)report.Step, .. report.DetailText.Span]);

    public static void DeleteAll(MvccWriteTransaction batch)
    {
        foreach (NamedBlob report in batch.ListBlobs(BlobNames.Erasure.Span, after: BlobNames.Erasure.Span, int.MaxValue))
            batch.DeleteBlob(report.Name.Span);
    }
}
