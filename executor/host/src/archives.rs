//! The backups that a host keeps for volumes of the run.

use std::{
    io::{self, Write as _},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
};

use executor_remote::wire::{
    calls::ArchiveCall,
    frame::Refusal,
    peer::{Receiver, Sender},
    transfer,
};
use executor_util::{disk::LeavingReserve, task::spawn_blocking};
use executor_volume::{ArchiveInfo, Contents, NewArchive, create_private_dir, error::cannot};
use serde_json::Value;
use tokio::fs::{self, File};

use super::effects::reply;

pub(super) async fn serve(
    path: &Path,
    call: ArchiveCall,
    sender: &Sender,
    receiver: &mut Receiver,
) -> Result<Value, Refusal> {
    let path = &in_home(path)?;
    match call {
        ArchiveCall::Find => return reply(ArchiveInfo::of(path).map_err(cannot("read", path))?),
        ArchiveCall::Newest(series) => {
            let dir = path.clone();
            let newest =
                spawn_blocking(move || series.newest_in(&dir)).await.map_err(io::Error::from)?;
            return reply(newest.map_err(cannot("read", path))?);
        }
        ArchiveCall::Verify(slot) => {
            let path = path.clone();
            let verify = move || Contents::of(&path, slot.as_ref(), &AtomicBool::new(false));
            let verified = spawn_blocking(verify).await.map_err(io::Error::from)?;
            return reply(verified.map_err(|why| why.to_string()));
        }
        ArchiveCall::Keep => keep(path, receiver).await.map_err(cannot("write", path))?,
        ArchiveCall::Fetch => {
            transfer::send(File::open(path).await.map_err(cannot("read", path))?, sender).await?;
        }
        ArchiveCall::Delete => fs::remove_file(path).await?,
    }
    reply(())
}

pub(super) fn in_home(path: &Path) -> io::Result<PathBuf> {
    let home = std::env::home_dir().ok_or_else(|| io::Error::other("HOME is not set"))?;
    Ok(home.join(path.strip_prefix("~").unwrap_or(path)).components().collect())
}

async fn keep(path: &Path, from: &mut Receiver) -> io::Result<()> {
    path.parent().map_or(Ok(()), create_private_dir)?;
    let mut new = NewArchive::create(path).map_err(io::Error::other)?;
    while let Some(chunk) = transfer::next_chunk(from).await? {
        new = spawn_blocking(move || LeavingReserve(new.file()).write_all(&chunk).map(|()| new))
            .await??;
    }
    let mut header = Vec::new();
    transfer::receive(from, &mut header).await?;
    spawn_blocking(move || {
        new.file().write_all_at(&header, 0)?;
        new.publish(&AtomicBool::new(false)).map(drop).map_err(io::Error::other)
    })
    .await?
}
